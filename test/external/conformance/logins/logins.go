// franz-go on the ways that its argument holds as JSON. See clients.ts.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type way struct {
	Name, Address, Authority, Identity, Mechanism, User, Password string
	IsDelegated                                                   bool
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func options(w way) []kgo.Opt {
	all := []kgo.Opt{kgo.SeedBrokers(w.Address), kgo.DefaultProduceTopic(w.Name), kgo.ConsumeTopics(w.Name)}
	if w.Authority != "" {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(w.Authority)))
		if w.Identity != "" {
			config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(w.Identity, w.Identity))}
		}
		all = append(all, kgo.DialTLSConfig(config))
	}
	salted := scram.Auth{User: w.User, Pass: w.Password, IsToken: w.IsDelegated}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: w.User, Pass: w.Password}.AsMechanism(),
		"SCRAM-SHA-256": salted.AsSha256Mechanism(),
		"SCRAM-SHA-512": salted.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: w.Password}.AsMechanism(),
	}
	if w.Mechanism != "" {
		all = append(all, kgo.SASL(mechanisms[w.Mechanism]))
	}
	return all
}

func roundTrip(ctx context.Context, w way) any {
	client := must(kgo.NewClient(options(w)...))
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, kgo.StringRecord(w.Name)).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return err
	}
	return string(fetches.Records()[0].Value)
}

func main() {
	var ways []way
	if err := json.Unmarshal([]byte(os.Args[1]), &ways); err != nil {
		panic(err)
	}
	for _, w := range ways {
		fmt.Println(w.Name, roundTrip(context.Background(), w))
	}
}
