package script_test

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/script"
)

func TestSecretWithADefaultCanBeLeftOut(t *testing.T) {
	files := configurable(onAll+"\n//wake:secret ${Key}", "//wake:param secret\nvar Key = \"key\"", `Key: ""`)
	if spec, err := script.Parse("f", files); err != nil || len(spec.Secrets) > 0 {
		t.Errorf("%+v, %v", spec, err)
	}
}
