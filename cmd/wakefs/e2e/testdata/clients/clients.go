//wake:compiled
//wake:on arrive /in/*
//wake:allow tcp $Database $Down
//wake:allow http $Store
//wake:secret pass
//wake:secret s3
//wake:budget wall=5m cpu=5m memory=512MiB
package clients

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/jackc/pgx/v5"
	_ "modernc.org/sqlite"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakenet"
)

// The test replaces these, here and in the directives.
const database, down, store, keyID = "$Database", "$Down", "$Store", "$KeyID"

var ctx = context.Background()

// Handle does what the first word of the file's name says.
func Handle(c *wake.Context, e wake.Event) error {
	switch word, _, _ := strings.Cut(e.Name, " "); word {
	case "postgres":
		return load(c, e, database, "require")
	case "verify":
		return wake.Permanent(load(c, e, database, "verify-full"))
	case "undeclared":
		return wake.Permanent(load(c, e, strings.Replace(database, "localhost", "127.0.0.1", 1), "require"))
	case "down":
		return load(c, e, down, "require")
	case "s3":
		return putAndGet(c, e)
	}
	go func() { select {} }() // so that the next call gets a new worker
	return wake.Permanent(querySQLite(c, e))
}

func load(c *wake.Context, e wake.Event, server, mode string) error {
	config, err := pgx.ParseConfig("postgres://wakefs@" + server + "/postgres?sslmode=" + mode)
	if err != nil {
		return err
	}
	if config.Password, err = c.Secret("pass"); err != nil {
		return err
	}
	dialer := wakenet.NewDialer(c)
	config.DialFunc, config.LookupFunc = dialer.DialContext, dialer.LookupHost
	db, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer db.Close(ctx)

	f, err := c.Open(e.Path)
	if err != nil {
		return err
	}
	if _, err := db.PgConn().CopyFrom(ctx, f, "copy orders from stdin csv"); err != nil {
		return err
	}
	var count int
	if err := db.QueryRow(ctx, "select count(*) from orders where item = $1", "tea").Scan(&count); err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, fmt.Append(nil, count))
}

func putAndGet(c *wake.Context, e wake.Event) error {
	client := s3.New(s3.Options{
		HTTPClient: wakenet.Client(c), BaseEndpoint: aws.String(store), UsePathStyle: true, Region: "us-east-1",
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			secret, err := c.Secret("s3")
			return aws.Credentials{AccessKeyID: keyID, SecretAccessKey: secret}, err
		}),
	})

	f, err := c.Open(e.Path)
	if err != nil {
		return err
	}
	if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("bucket"), Key: &e.Name, Body: f}); err != nil {
		return err
	}

	object, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: aws.String("bucket"), Key: &e.Name})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	w, err := c.Create("/out/" + e.Name)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, object.Body)
	return err
}

func querySQLite(c *wake.Context, e wake.Event) error {
	query, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		return err
	}
	defer db.Close()

	var result string
	if err := db.QueryRow(string(query)).Scan(&result); err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, []byte(result+"\n"))
}
