// Package container tests the image and the Compose files without a container engine: make soak PARTS=container.
//
// buildah builds the Dockerfile. runc runs the result, with the image's user, environment, entrypoint and health
// check. A bridge, a hosts file and a proxy for each published port replace Docker's network. It needs root.
//
// Files: image_test.go (the build), network_test.go, runtime_test.go and bundle_test.go (containers), compose_test.go (Compose files), container_test.go
// (single containers), rules_test.go (conventions of Kafka's images). scripts_test.go needs neither the image nor root, and runs in the gate.
package container
