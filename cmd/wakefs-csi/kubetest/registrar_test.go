//go:build kubernetes

package kubetest

import (
	"net"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// register does the registrar's work: it tells kubelet the driver's name and socket.
func register(t *testing.T) {
	identity := csi.NewIdentityClient(dial(t, "registrar"))
	name := call(t, identity.GetPluginInfo, &csi.GetPluginInfoRequest{}).Name
	info := pluginInfo(name, flagOf(t, "registrar", "--kubelet-registration-path"))

	// kubelet calls GetInfo, and then NotifyRegistrationStatus, whose response it does not read.
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		return stream.SendMsg(info)
	}))
	listener, err := net.Listen("unix", fileOf(t, "registrar", "/registration/"+name+"-reg.sock"))
	must(t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Stop()
		must(t, <-served)
	})
	await(t, "kubectl get csinode machine -o jsonpath={.spec.drivers[*].name} | grep -Fx %s", name)
}

// pluginInfo encodes kubelet's message PluginInfo, which saves a dependency on its module. The
// fields are the plugin's type, name, socket and version.
func pluginInfo(name, socket string) *emptypb.Empty {
	var fields []byte
	for i, value := range []string{"CSIPlugin", name, socket, "1.0.0"} {
		fields = protowire.AppendTag(fields, protowire.Number(i+1), protowire.BytesType)
		fields = protowire.AppendString(fields, value)
	}
	message := &emptypb.Empty{}
	message.ProtoReflect().SetUnknown(fields)
	return message
}
