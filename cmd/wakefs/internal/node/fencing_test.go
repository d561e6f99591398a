package node

import (
	"errors"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
)

func TestSupersededIsPastError(t *testing.T) {
	superseded := &fencing.SupersededError{}
	err := exportPast(errors.Join(superseded, errors.New("the token has expired")))
	if past, ok := errors.AsType[*PastError](err); !ok || past.Error() != superseded.Error() {
		t.Errorf("errors.As found %v in %q", past, err)
	}
	if FencingReason(err) == nil {
		t.Errorf("FencingReason does not recognize %q", err)
	}
	if err := exportPast(ErrRemoved); err != ErrRemoved {
		t.Errorf("ErrRemoved became %v", err)
	}
}
