package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// journeys names the tests that `make test` runs: the main journey of each feature. They are quick,
// and need no program but a shell, curl and Python. `make test-all` adds every other test, so a new
// one needs no entry here.
var journeys = []string{
	// the mount
	"TestMountsLikeADisk", "TestSyncedWrites", "TestSQLite", "TestMountHelper", "TestOrdinaryUser", "TestUmountWaits",
	// functions
	"TestSamples", "TestArrivals", "TestFailingFunction", "TestRollback", "TestTriggerTest", "TestSeveralFiles",
	"TestSettleJourney", "TestBatchJourney", "TestOrderJourney", "TestEveryJourney", "TestLimitJourney",
	"TestWaitingJourney", "TestWhoseRightsAFunctionHas", "TestWatch", "TestHelperPackages",
	"TestInstallSetAndUpgrade", "TestCheckAndApply", "TestScriptAsInATerminal", "TestCompiledJourney",
	"TestNeedsJourney", "TestUnitsJourney", "TestNightlyJob", "TestWorkInSteps", "TestRollbackStopsCalls",
	"TestHabitsOfScripts", "TestFilesJourney", "TestImageJourney", "TestResultsGainNoReader", "TestTwoFilesOneResult",
	// history and quotas
	"TestSnapshots", "TestSnapshotsByMkdir", "TestTrash", "TestUndoOfFaultyFunction", "TestUndoAndQuotaOnFollower",
	// disks and machines
	"TestDiskReplaced", "TestLostMetadata", "TestClusterTutorial",
	// other machines
	"TestFolderTokenLosesNothing", "TestUploadLinksGuide", "TestDeliveryJourney",
	// commands
	"TestListAddRemove", "TestRefusals", "TestReleasedCommands", "TestCopyRepeated", "TestMetrics",
	// the manual
	"TestReadme", "TestFunctionsDocConsole", "TestManualLinks",
}

// racedJourneys are the journeys that call detectRaces. `make test` runs them without the race
// detector, and `make test-all` once more with it.
var racedJourneys = []string{
	"TestJourney", "TestOutboundJourney", "TestS3Commands", "TestMountWithToken", "TestKillWhileWriting",
	"TestCorruptShards", "TestDiskJourney", "TestKeeperJourney", "TestOffsiteJourney",
}

// guarantees names the tests that `make check` adds to the journeys: at least one for each section
// of the guarantees in README.md.
var guarantees = []string{
	"TestStopStoresAcknowledgedWrites", // a change is atomic, durable and applied once
	"TestPosix",                        // a mount behaves like a disk
	"TestMountsAgree",                  // all mounts agree
	"TestMountOutlastsNode",            // an outage is a pause
	"TestLeaderLost",                   // with three nodes, any one may fail
	"TestFolderTokenJourney",           // access control
	"TestDiskVanishes",                 // data survives the loss of m disks
	"TestOffsiteFormats",               // an off-site point restores by itself
	"TestPastPermissions",              // the past does not change
	"TestS3Killed",                     // an upload is whole or absent
	"TestCampaign",                     // no event is lost, and no effect happens twice
	"TestWholeFilesInACluster",         // a function runs on whole files, once
	"TestConfinedFunction",             // a function harms nothing but itself
	"TestReleased",                     // releases stay compatible
}

// selectTests applies WAKEFS_E2E, which is "journeys", "guarantees", "others" for all but the
// journeys, or empty for all tests. The flag -run takes precedence.
func selectTests() error {
	flag.Parse()
	set := os.Getenv("WAKEFS_E2E")
	if set == "" || flag.Lookup("test.run").Value.String() != "" {
		return nil
	}
	exactly := func(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }
	switch set {
	case "journeys":
		return flag.Set("test.run", exactly(slices.Concat(journeys, racedJourneys)))
	case "guarantees":
		return flag.Set("test.run", exactly(guarantees))
	case "others":
		return flag.Set("test.skip", exactly(journeys))
	}
	return fmt.Errorf("WAKEFS_E2E=%s: need journeys, guarantees or others", set)
}

// TestListedTestsExist fails if a list of tests has kept the former name of one.
func TestListedTestsExist(t *testing.T) {
	out, err := exec.Command("/proc/self/exe", "-test.list=.").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(journeys, racedJourneys, guarantees, runAlone, runFirst) {
		if !slices.Contains(strings.Fields(string(out)), name) {
			t.Errorf("there is no %s", name)
		}
	}
}
