// Package wakenet lets the libraries of a compiled function reach the servers that the function may
// use. SDKs take a [Client], and database drivers a [Dialer]:
//
//	store := s3.New(s3.Options{HTTPClient: wakenet.Client(c), …})
//
//	dialer := wakenet.NewDialer(c)
//	config.DialFunc, config.LookupFunc = dialer.DialContext, dialer.LookupHost
//
// They are built on [wake.Context.HTTP] and [wake.Context.Dial], so the same allow lists, budgets
// and log apply. They end with their call: create them in the handler.
//
// It is a package of its own so that other functions need not contain net/http.
package wakenet
