// Package kubetest tests the manifests in ../deploy on a real Kubernetes of one machine. Its test
// has the build tag kubernetes and needs root; "make kubernetes" installs the programs and runs it.
//
// The test starts itself again in new user, mount, network, PID, UTS and IPC namespaces. There it
// runs etcd, the API server, the controller manager, the scheduler, CoreDNS, containerd and
// kubelet. They reach no other network, see /proc/sys and /sys read-only, and end with the test.
// Their logs and those of the pods stay in bin/results/kubernetes.
//
// The manifests are applied unchanged, but no registry is asked for their images. The image of
// wakefs is made of its two binaries and BusyBox. The containers of the registrar, the provisioner
// and the resizer only sleep, and the test makes their calls through the sockets that they see.
package kubetest
