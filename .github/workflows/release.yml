# A tag like v1.2.3 makes a draft release with the files of `make dist`, and publishes the image and the chart, if the gate and the soak pass.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/gate.yml

  soak:
    uses: ./.github/workflows/soak.yml

  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # a release uses nothing that another run has built
      - uses: goreleaser/goreleaser-action@v6
        with:
          version: "~> v2"
          install-only: true
      - run: make dist
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          if-no-files-found: error
          path: |
            dist/chronik_*
            dist/checksums.txt

  # Its tag is the plain version, such as 1.2.3, because Testcontainers parses it. The repository's code runs only inside the build,
  # which does not see the token.
  publish:
    needs: [gate, soak, dist]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Package the chart
        run: |
          version=${GITHUB_REF_NAME#v} image=ghcr.io/${GITHUB_REPOSITORY,,}
          printf '%s\n' "VERSION=$version" "IMAGE=$image" >>"$GITHUB_ENV"
          sed -i "0,/^  repository: .*/s||  repository: $image|" deploy/helm/chronik/values.yaml
          helm package deploy/helm/chronik --version "$version" --app-version "$version" --destination "$RUNNER_TEMP"
          helm template chronik "$RUNNER_TEMP/chronik-$version.tgz" --kube-version 1.31.0 --set insecure=true | grep -F "$image:$version"
      - name: Log in
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      # Docker's media types, because Podman ignores the health check of an OCI image.
      - name: Publish the image
        run: |
          docker buildx create --use
          docker buildx build --platform linux/amd64,linux/arm64 --build-arg "VERSION=$GITHUB_REF_NAME" --tag "$IMAGE:$VERSION" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --label "org.opencontainers.image.version=$VERSION" \
            --provenance=false --output type=registry,oci-mediatypes=false .
      - name: Publish the chart
        run: helm push "$RUNNER_TEMP/chronik-$VERSION.tgz" "oci://${IMAGE%/*}/charts"

  # The only job that may write to the repository. It runs none of the repository's code.
  draft:
    needs: [gate, soak, dist]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: dist
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes chronik_* checksums.txt
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
