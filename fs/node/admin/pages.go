package admin

import "maps"

// A response has only as much of a list as fits into it. These functions ask for the rest. call
// makes one request.

// ReadDeadLetters returns the oldest dead letters of a function, or of all if name is empty, and
// whether there are more than limit.
func ReadDeadLetters(name string, limit int, call func(FunctionRequest) (List[Invocation], error),
) (list List[Invocation], more bool, err error) {
	q := FunctionRequest{Trigger: name}
	for len(list) <= limit {
		page, err := call(q)
		if err != nil || len(page) == 0 {
			return list, false, err
		}
		list = append(list, page...)
		q.After = page[len(page)-1].ID
	}
	return list[:limit], true, nil
}

// ReadWaiting returns the whole response to q.
func ReadWaiting(q WaitingRequest, call func(WaitingRequest) (Waiting, error)) (Waiting, error) {
	all := Waiting{Unrunnable: map[string]string{}}
	for {
		page, err := call(q)
		all.Total = page.Total
		all.Invocations = append(all.Invocations, page.Invocations...)
		maps.Copy(all.Unrunnable, page.Unrunnable)
		if err != nil || page.Next == 0 {
			return all, err
		}
		q.After = page.Next
		q.Limit -= len(page.Invocations)
	}
}

// ReadCallChanges returns all changes of a call.
func ReadCallChanges(invocation uint64, call func(CallRequest) (CallChanges, error)) (all CallChanges, err error) {
	for {
		page, err := call(CallRequest{Invocation: invocation, Skip: len(all.Changes)})
		all.Undone = page.Undone
		all.Changes = append(all.Changes, page.Changes...)
		if err != nil || !page.More {
			return all, err
		}
	}
}
