package confine

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// refused has the methods of fs.Meta that no mount needs. A remote one allocates by a Tx.
type refused struct{}

var errRefused = fs.Errorf("call", fs.KindPermission, "", "this machine's token is for one folder")

// Speculate cannot fail, so package wire refuses it.
func (refused) Speculate(fs.SpeculateOptions) fs.Speculation { return nil }

func (refused) Alloc(context.Context) (fs.Ino, fs.StripeID, error) { return 0, 0, errRefused }

func (refused) Walk(context.Context, *fs.WalkRequest) (fs.Walk, error) {
	return fs.Walk{}, errRefused
}

func (refused) Keys(context.Context, *fs.KeysRequest) (fs.Keys, error) {
	return fs.Keys{}, errRefused
}

func (refused) Triggers(context.Context) ([]fs.Trigger, error) { return nil, errRefused }

func (refused) TriggerVersions(context.Context, string) ([]fs.TriggerVersion, error) {
	return nil, errRefused
}

func (refused) TriggerSource(context.Context, string, string) ([]byte, error) { return nil, errRefused }

func (refused) Waiting(context.Context, string, fs.InvocationID, int, bool) ([]fs.Invocation, error) {
	return nil, errRefused
}

func (refused) DeadLetters(context.Context, string, fs.InvocationID, int) ([]fs.Invocation, error) {
	return nil, errRefused
}

func (refused) Invocation(context.Context, fs.InvocationID) (fs.Invocation, error) {
	return fs.Invocation{}, errRefused
}

func (refused) Repetition(context.Context, string, fs.InvocationID, bool) (fs.Repetition, error) {
	return fs.Repetition{}, errRefused
}

func (refused) Awaited(context.Context, *fs.StageQuery) (fs.OpenEvent, error) {
	return fs.OpenEvent{}, errRefused
}

func (refused) ReportStatus(context.Context, []fs.ServerStatus) (fs.ClusterMap, error) {
	return fs.ClusterMap{}, errRefused
}

func (refused) Stripes(context.Context, fs.StripeFilter, fs.StripeID, int) ([]fs.Stripe, error) {
	return nil, errRefused
}

func (refused) Stripe(context.Context, fs.StripeID) (fs.Stripe, error) {
	return fs.Stripe{}, errRefused
}

func (refused) Inodes(context.Context, fs.Ino, int) ([]fs.Attr, error) { return nil, errRefused }

func (refused) Misplaced(context.Context, fs.Misplacement, fs.Spot) (fs.Misplaced, error) {
	return fs.Misplaced{}, errRefused
}

func (refused) Members(context.Context) ([]fs.Member, error) { return nil, errRefused }

func (refused) Note(context.Context, string) ([]byte, error) { return nil, errRefused }
