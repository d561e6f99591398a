package sdktest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

var bucket = aws.String("bucket")

// awsClient reads no settings from the machine, and retries nothing.
func (s *server) awsClient() *s3.Client {
	return s3.New(s3.Options{
		Region: "eu-west-3", BaseEndpoint: &s.Endpoint, HTTPClient: &http.Client{Transport: s}, Retryer: aws.NopRetryer{},
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
		}),
	})
}

// awsGet checks an object's content, and has the SDK verify its checksum.
func awsGet(t *testing.T, c *s3.Client, key string, want []byte) *s3.GetObjectOutput {
	t.Helper()
	o, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: &key,
		ChecksumMode: types.ChecksumModeEnabled})
	check(t, err)
	defer o.Body.Close()
	got, err := io.ReadAll(o.Body)
	check(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("%q has %d bytes that differ from the %d that were sent", key, len(got), len(want))
	}
	return o
}

func TestAWS(t *testing.T) {
	bothWays(t, func(t *testing.T, s *server) {
		c := s.awsClient()
		_, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: bucket})
		check(t, err)
		awsKeys(t, c)
		awsChecksums(t, c)
		awsMultipart(t, c)
		awsPresigned(t, s, c)
		if s.secure {
			s.wantKinds(t, "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
		} else {
			s.wantKinds(t, "hash")
		}
	})
}

func awsKeys(t *testing.T, c *s3.Client) {
	var all types.Delete
	for _, key := range oddKeys {
		_, err := c.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: bucket, Key: &key, Body: strings.NewReader(key), Metadata: map[string]string{"note": "two  spaces"},
			ContentEncoding: aws.String("gzip"), Tagging: aws.String("a=b%20c"),
		}, func(o *s3.Options) { o.UsePathStyle = true })
		check(t, err)
		_, err = c.CopyObject(t.Context(), &s3.CopyObjectInput{
			Bucket: bucket, Key: aws.String("copy"), CopySource: aws.String("bucket/" + url.QueryEscape(key)),
		})
		check(t, err)
		awsGet(t, c, key, []byte(key))
		if o := awsGet(t, c, "copy", []byte(key)); o.Metadata["note"] != "two  spaces" ||
			*o.ContentEncoding != "gzip" || *o.TagCount != 1 {
			t.Errorf("%+v", o)
		}
		all.Objects = append(all.Objects, types.ObjectIdentifier{Key: &key})
	}
	_, err := c.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("copy")})
	check(t, err)
	var listed []string
	for pages := s3.NewListObjectsV2Paginator(c,
		&s3.ListObjectsV2Input{Bucket: bucket, MaxKeys: aws.Int32(2)}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		check(t, err)
		for _, o := range page.Contents {
			listed = append(listed, *o.Key)
		}
	}
	deleted, err := c.DeleteObjects(t.Context(), &s3.DeleteObjectsInput{Bucket: bucket, Delete: &all})
	check(t, err)
	if !slices.Equal(listed, oddKeys) || len(deleted.Deleted) != len(oddKeys) {
		t.Errorf("listed %q, deleted %d", listed, len(deleted.Deleted))
	}
	if _, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: &oddKeys[0]}); !errors.As(err,
		new(*types.NoSuchKey)) {
		t.Errorf("a deleted object: %v", err)
	}
}

func awsChecksums(t *testing.T, c *s3.Client) {
	for _, a := range []types.ChecksumAlgorithm{"CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"} {
		for _, size := range []int{0, 100, 200 << 10} {
			_, err := c.PutObject(t.Context(), &s3.PutObjectInput{
				Bucket: bucket, Key: aws.String("summed"), Body: bytes.NewReader(noise(size)), ChecksumAlgorithm: a,
			})
			check(t, err)
			verified, _ := s3.GetChecksumValidationMetadata(awsGet(t, c, "summed", noise(size)).ResultMetadata)
			if !slices.Equal(verified.AlgorithmsUsed, []string{string(a)}) {
				t.Errorf("the SDK has verified %v, want %s", verified.AlgorithmsUsed, a)
			}
		}
	}
}

func awsMultipart(t *testing.T, c *s3.Client) {
	key, data := aws.String("parts"), noise(5<<20+1000)
	u, err := c.CreateMultipartUpload(t.Context(),
		&s3.CreateMultipartUploadInput{Bucket: bucket, Key: key, ChecksumAlgorithm: "CRC64NVME"})
	check(t, err)
	for i, part := range slices.Collect(slices.Chunk(data, 5<<20)) {
		_, err := c.UploadPart(t.Context(), &s3.UploadPartInput{
			Bucket: bucket, Key: key, UploadId: u.UploadId, PartNumber: aws.Int32(int32(i + 1)), Body: bytes.NewReader(part),
			ChecksumAlgorithm: "CRC64NVME",
		})
		check(t, err)
	}
	var done types.CompletedMultipartUpload
	list := &s3.ListPartsInput{Bucket: bucket, Key: key, UploadId: u.UploadId, MaxParts: aws.Int32(1)}
	for pages := s3.NewListPartsPaginator(c, list); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		check(t, err)
		p := page.Parts[0]
		done.Parts = append(done.Parts, types.CompletedPart{PartNumber: p.PartNumber, ETag: p.ETag,
			ChecksumCRC64NVME: p.ChecksumCRC64NVME})
	}
	_, err = c.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: bucket, Key: key, UploadId: u.UploadId, MultipartUpload: &done, IfNoneMatch: aws.String("*"),
	})
	check(t, err)
	if verified, _ := s3.GetChecksumValidationMetadata(awsGet(t, c, *key,
		data).ResultMetadata); len(verified.AlgorithmsUsed) != 1 {
		t.Error("the SDK has not verified the checksum of the whole object")
	}
}

func awsPresigned(t *testing.T, s *server, c *s3.Client) {
	put, err := s3.NewPresignClient(c).PresignPutObject(t.Context(), &s3.PutObjectInput{
		Bucket: bucket, Key: &oddKeys[0], Metadata: map[string]string{"a": "b"},
	})
	check(t, err)
	r, err := http.NewRequest(put.Method, put.URL, strings.NewReader("by a link"))
	check(t, err)
	r.Header = put.SignedHeader
	res, err := s.RoundTrip(r)
	check(t, err)
	check(t, res.Body.Close())
	if o := awsGet(t, c, oddKeys[0], []byte("by a link")); o.Metadata["a"] != "b" {
		t.Errorf("%+v", o)
	}
}
