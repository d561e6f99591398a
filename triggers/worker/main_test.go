package worker

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	probe = tryToEscape
	fake = abuseProtocol
	if os.Getenv(envProbe) == rescheduledProbe {
		probe = func(string) {}
		rescheduleOften()
	}

	Main()
	os.Exit(m.Run())
}
