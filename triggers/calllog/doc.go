// Package calllog records the results and the output of calls and deployments.
//
// A Log keeps each Entry in the node's own files, the newest in memory, and statistics. A Journal
// copies the entries into /triggers/.log. The package touches only those files, and knows nothing
// of the queue or of running calls.
package calllog
