package deliver

import "github.com/wakefs/wakefs/triggers/wake"

// Handle passes one event to HandleBatch. Its caller needs this function's directives.
//
// Deprecated: Use [HandleBatch].
func Handle(ctx *wake.Context, e wake.Event) error { return HandleBatch(ctx, []wake.Event{e}) }
