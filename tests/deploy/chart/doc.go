// Package chart tests the Helm chart in deploy/helm/chronik. It is the soak part "chart", and needs the build tag deploy and root or sudo.
//
// Helm installs the chart into a real control plane of Kubernetes: etcd, kube-apiserver and kube-controller-manager. So Kubernetes
// validates the objects, creates the pods and drives the rollouts. The tests stand in for the scheduler, the kubelet, DNS and kube-proxy.
// They run each pod's command as its user in a read-only chroot, with its own network namespace, host name and hosts file, and report
// its probes. No container runtime or image is involved, and limits on resources do not apply.
//
// Files: run.sh (installs the programs), main_test.go (isolation), controlplane_test.go, objects_test.go (the fields that the tests read), kubelet_test.go (pods and
// their probes), network_test.go (addresses and DNS), container_test.go (volumes, variables and the process), release_test.go (helm and
// kubectl), load_test.go (producers), values_test.go (lint and refused values), dependency_test.go (within other charts, and on OpenShift),
// external_test.go (Services for outside clients), cluster_test.go (the life of clusters).
package chart
