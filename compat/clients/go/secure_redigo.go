// redigo as a restricted user over TLS, in plain, cluster (mna/redisc) and Sentinel (FZambia/sentinel) mode.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	finder "github.com/FZambia/sentinel"
	"github.com/gomodule/redigo/redis"
)

type command func(words ...interface{}) (interface{}, error)

func secureOptions() []redis.DialOption {
	authority, err := os.ReadFile(os.Getenv("ARAKOON_CA"))
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return []redis.DialOption{
		redis.DialUsername(os.Getenv("ARAKOON_USER")),
		redis.DialPassword(os.Getenv("ARAKOON_PASSWORD")),
		redis.DialUseTLS(true),
		redis.DialTLSConfig(&tls.Config{RootCAs: roots}),
	}
}

func dial(address string) (redis.Conn, error) {
	return redis.Dial("tcp", address, patience...)
}

// reconnecting runs commands on one connection. After an error it connects to the address that `next` returns.
func reconnecting(next func() (string, error)) command {
	var connection redis.Conn
	return func(words ...interface{}) (interface{}, error) {
		if connection == nil {
			address, err := next()
			if err != nil {
				return nil, err
			}
			if connection, err = dial(address); err != nil {
				return nil, err
			}
		}
		reply, err := connection.Do(words[0].(string), words[1:]...)
		if err != nil {
			connection.Close()
			connection = nil
		}
		return reply, err
	}
}

func secureRedigo(mode string) {
	// Both dial and redigoCluster connect with these options.
	patience = append(patience, secureOptions()...)
	var do command
	switch mode {
	case "plain":
		attempts := 0
		do = reconnecting(func() (string, error) {
			attempts++
			return nodes[attempts%len(nodes)], nil
		})
	case "sentinel":
		do = reconnecting((&finder.Sentinel{Addrs: nodes, MasterName: name, Dial: dial}).MasterAddr)
	case "cluster":
		do = (&redigoCluster{}).do
	}
	key := os.Getenv("ARAKOON_KEY")
	writeThroughAFailover(
		func(_, token string) error {
			// The pause leaves processor time for the nodes and the other clients.
			time.Sleep(5 * time.Millisecond)
			_, err := do("APPEND", key, token)
			return err
		},
		func(string) (string, error) { return redis.String(do("GET", key)) },
	)
	feature("a forbidden key is refused", func() {
		_, err := do("APPEND", os.Getenv("ARAKOON_FORBIDDEN_KEY"), "x")
		same(strings.Fields(fmt.Sprint(err))[0], "NOPERM")
	})
}
