# Run this with `make dist`: scripts/dist.sh sets the variables, and selects platforms by deleting lines of `targets`.
version: 2
project_name: chronik

snapshot:
  version_template: "{{ .Env.PACKAGE_VERSION }}"

builds:
  - &tool
    id: chronikctl
    binary: chronikctl
    main: ./cmd/chronikctl
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-w -X github.com/chronik-io/chronik/internal/version.Version={{ .Env.VERSION }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
    targets:
      - linux_amd64
      - linux_arm64
      - darwin_amd64
      - darwin_arm64
      - windows_amd64
  - <<: *tool
    id: chronik-bench
    binary: chronik-bench
    main: ./cmd/chronik-bench
  - <<: *tool
    id: chronik-top
    binary: chronik-top
    main: ./cmd/chronik-top
  - <<: *tool
    id: chronik-server
    binary: chronik-server
    main: ./cmd/chronik-server
    skip: '{{ eq .Env.PLATFORMS "windows/amd64" }}'
    targets:
      - linux_amd64
      - linux_arm64
      - darwin_amd64
      - darwin_arm64

archives:
  - name_template: "chronik_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    allow_different_binary_count: true
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    builds_info: &root {owner: root, group: root}
    files:
      - {src: LICENSE, info: *root}
      - {src: README.md, info: *root}
      - {src: docs, info: *root}
      - {src: man/*.1, info: *root}
      - {src: completions/*/*, info: *root}
      - {src: deploy/package/chronik.service, info: *root}
      - {src: deploy/package/node.toml, info: *root}
      - {src: deploy/monitoring/*, info: *root}

nfpms:
  - package_name: chronik
    file_name_template: "chronik_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [deb, rpm]
    maintainer: The Chronik project
    license: Apache-2.0
    section: net
    description: |-
      Streaming platform that speaks the Kafka protocol
      The server, its systemd service, and the tools chronikctl, chronik-top
      and chronik-bench.
    # The modes are explicit, because those of a checkout depend on the umask.
    contents:
      - {src: deploy/package/node.toml, dst: /etc/chronik/node.toml, type: config|noreplace, file_info: &readable {mode: 0644}}
      - {dst: /etc/chronik, type: dir, file_info: {mode: 0755}}
      - {src: deploy/package/chronik.service, dst: /usr/lib/systemd/system/chronik.service, file_info: *readable}
      - {src: "{{ .Env.STAGE }}/man/*", dst: /usr/share/man/man1/, file_info: *readable}
      - {src: completions/bash/*, dst: /usr/share/bash-completion/completions/, file_info: *readable}
      - {src: completions/fish/*, dst: /usr/share/fish/vendor_completions.d/, file_info: *readable}
      - {src: completions/zsh/*, dst: /usr/share/zsh/vendor-completions/, file_info: *readable, packager: deb}
      - {src: completions/zsh/*, dst: /usr/share/zsh/site-functions/, file_info: *readable, packager: rpm}
      - {src: "{{ .Env.STAGE }}/doc", dst: /usr/share/doc/chronik, type: tree}
    scripts:
      postinstall: deploy/package/postinstall.sh
      preremove: deploy/package/preremove.sh
      postremove: deploy/package/postremove.sh
    overrides:
      deb:
        dependencies: [passwd]
      rpm:
        dependencies: [/usr/sbin/useradd]

checksum:
  name_template: checksums.txt

changelog:
  disable: true
