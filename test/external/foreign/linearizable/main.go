// Checks a history with Porcupine. It reads the operations of history.ts as a JSON array on standard input, and prints
// a line for each key that is not shown to be linearizable.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// The write id and the offset of a key without a record.
	none = -1
	// The offset of a write without a response, until a read shows it.
	unseen      = -2
	searchLimit = 2 * time.Minute
)

type operation struct {
	Key      string
	Outcome  string
	Write    int64
	Offset   int64
	Expected *int64
	Call     int64
	Return   int64
}

// The latest record of a key.
type record struct{ write, offset int64 }

func (r record) mayBeAt(offset int64) bool {
	return r.offset == offset || (r.offset == unseen && offset != none)
}

func step(state, input, _ any) (bool, any) {
	latest, op := state.(record), input.(operation)
	holds := op.Expected == nil || *op.Expected == latest.write
	switch op.Outcome {
	case "read":
		return op.Write == latest.write && latest.mayBeAt(op.Offset), record{op.Write, op.Offset}
	case "written":
		return holds && op.Offset > latest.offset, record{op.Write, op.Offset}
	case "conflict":
		return !holds && latest.mayBeAt(op.Offset), record{latest.write, op.Offset}
	case "unknown":
		if holds {
			return true, record{op.Write, unseen}
		}
		return true, latest
	}
	panic("no such outcome: " + op.Outcome)
}

func main() {
	var history []operation
	if err := json.NewDecoder(os.Stdin).Decode(&history); err != nil {
		log.Fatal(err)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		// An open operation can come after all others, which is the same as never.
		if op.Outcome == "unknown" {
			op.Return = math.MaxInt64
		}
		byKey[op.Key] = append(byKey[op.Key], porcupine.Operation{Input: op, Call: op.Call, Return: op.Return})
	}
	model := porcupine.Model{Init: func() any { return record{none, none} }, Step: step}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if result := porcupine.CheckOperationsTimeout(model, byKey[key], searchLimit); result != porcupine.Ok {
			fmt.Printf("%s: %s\n", key, result)
		}
	}
}
