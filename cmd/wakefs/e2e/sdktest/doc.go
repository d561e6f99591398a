// Package sdktest tests a node's S3 server with aws-sdk-go-v2 and minio-go. They take long to
// compile, so no other package imports them, and this one is built without the race detector.
package sdktest
