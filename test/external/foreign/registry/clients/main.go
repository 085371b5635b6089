// Uses franz-go's registry client for the life cycle of a subject, and prints the results.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/sr"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := must(sr.NewClient(sr.URLs(os.Args[1])))
	money := sr.Schema{Schema: `{"type":"fixed","name":"GoMoney","size":8}`}
	must(client.CreateSchema(ctx, "go/money", money))
	order := sr.Schema{Schema: `["GoMoney"]`, References: []sr.SchemaReference{{Name: "GoMoney", Subject: "go/money", Version: 1}}}
	created := must(client.CreateSchema(ctx, "go-value", order))
	fmt.Println(created.Version, must(client.LookupSchema(ctx, "go-value", order)).ID == created.ID)
	fmt.Println(must(client.SchemaByID(ctx, created.ID)).References, must(client.SchemaTextByVersion(ctx, "go-value", -1)))
	fmt.Println(must(client.SchemaReferences(ctx, "go/money", 1))[0].Subject, len(must(client.SchemaUsagesByID(ctx, created.ID))))
	fmt.Println(must(client.SchemaByVersion(ctx, "protobuf-value", 1)).Type, len(must(client.SupportedTypes(ctx))))
	set := client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, "go-value")[0]
	fmt.Println(set.Err, client.Compatibility(ctx, "go-value")[0].Level, client.ResetCompatibility(ctx, "go-value")[0].Err)
	fmt.Println(must(client.CheckCompatibility(ctx, "go-value", -1, sr.Schema{Schema: `"int"`})).Is)
	fmt.Println(client.SetMode(ctx, sr.ModeImport, "go-import")[0].Err, must(client.CreateSchemaWithIDAndVersion(ctx, "go-import", sr.Schema{Schema: `"double"`}, 900, 3)).ID)
	fmt.Println(must(client.DeleteSubject(ctx, "go-value", sr.SoftDelete)), must(client.DeleteSubject(ctx, "go-value", sr.HardDelete)))
}
