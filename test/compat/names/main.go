// Names prints configuration keys and library metrics, one fact per line. The
// compatibility tests compile it against both the release and the working tree.
package main

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/relayprom"
)

func main() {
	printKeys("", reflect.TypeFor[config.Config]())

	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		relayprom.New(relayprom.Config{}).Describe(descriptions)
		relayprom.NewTasks("outbox").Describe(descriptions)
	}()
	help := regexp.MustCompile(`help: "(\\.|[^"])*", `)
	for d := range descriptions {
		fmt.Println("metric", help.ReplaceAllString(d.String(), ""))
	}
}

// printKeys prints each key below path, with its default and its allowed values.
func printKeys(path string, t reflect.Type) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return
	}
	for field := range t.Fields() {
		name := field.Tag.Get("yaml")
		if name == "" {
			continue
		}
		fmt.Println("key", path+name)
		if value, ok := field.Tag.Lookup("default"); ok {
			fmt.Println("key", path+name, "defaults to", value)
		}
		if values, ok := field.Tag.Lookup("enum"); ok {
			for value := range strings.SplitSeq(values, "|") {
				fmt.Println("key", path+name, "accepts", value)
			}
		}
		printKeys(path+name+".", field.Type)
	}
}
