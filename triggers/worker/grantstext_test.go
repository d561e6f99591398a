package worker

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

// The strings are those that release 0.10.0 sends and expects.
func TestGrantsOnTheWire(t *testing.T) {
	texts := []string{
		"sh", "--allow-run a=/opt/a=b", "--allow-loopback", "--allow-run-files", "--scratch DIR",
		"--compiled 7", "--compiled 7/amd64", "--allow-tcp db:5432",
		"--run-path /my data", "--restricted --run-path /my data",
		"--for-user 5 --run-path /my data", "--for-user 6 --run-path /my data",
		"--unusable --run-path /nas\nit hangs\nfor long", "--restricted --run-path /nas",
		"--for-user 5 --image abc true /my images/a.tar",
		"--unpacking --for-user 6 --image abc true /my images/a.tar\n40",
		"--unusable --for-user 7 --image abc true /my images/a.tar\nno room",
		"--no-sandbox it is denied", "--images",
	}
	image := Grant{Kind: GrantImage, Name: "abc", File: "/my images/a.tar", Scratch: true}
	want := Grants{SandboxFailure: "it is denied"}
	want.Add(
		Grant{Kind: GrantProgram, Name: "sh"}, Grant{Kind: GrantProgramFile, Name: "a", File: "/opt/a=b"},
		Grant{Kind: GrantLoopback}, Grant{Kind: GrantFiles}, Grant{Kind: GrantScratch},
		Grant{Kind: GrantBuild, Protocol: 7}, Grant{Kind: GrantBuild, Protocol: 7, Name: "amd64"},
		Grant{Kind: GrantTCP, Name: "db:5432"})
	want.List = append(want.List,
		Granted{Grant: Grant{Kind: GrantPath, Name: "/my data"}, Restricted: true, Users: []uint32{5, 6}},
		Granted{Grant: Grant{Kind: GrantPath, Name: "/nas"}, Restricted: true, Failure: "it hangs\nfor long"},
		Granted{Grant: image, Restricted: true, Users: []uint32{5}},
		Granted{Grant: image, Restricted: true, Users: []uint32{6}, Unpacking: true, Percent: 40},
		Granted{Grant: image, Restricted: true, Users: []uint32{7}, Failure: "no room"})

	var sent []string
	recode(t, want, &sent)
	if !slices.Equal(sent, texts) {
		t.Errorf("sent %q", sent)
	}
	var got Grants
	recode(t, append(texts, "--allow-loopback-too", "--of-tomorrow x"), &got)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("received %#v", got)
	}

	for user := range uint32(9) {
		if got.Gives(image, user) != (user == 5) {
			t.Errorf("user %d has the image: %t", user, user != 5)
		}
	}
}

func recode(t *testing.T, from, to any) {
	t.Helper()
	data, err := json.Marshal(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, to); err != nil {
		t.Fatal(err)
	}
}
