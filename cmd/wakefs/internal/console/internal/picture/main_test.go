package picture

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

func TestMain(m *testing.M) {
	testkit.RapidChecks(100)
	m.Run()
}
