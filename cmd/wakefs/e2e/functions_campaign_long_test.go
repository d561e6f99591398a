//go:build campaign

package e2e

import "testing"

func TestCampaignLong(t *testing.T) { runCampaign(t, envInt(t, "WAKEFS_CAMPAIGN_FILES", 20_000)) }
