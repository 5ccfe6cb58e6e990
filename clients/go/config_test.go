package quorlite

import (
	"slices"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	for _, test := range []struct {
		url, prefix, authorization string
		addresses                  []string
	}{
		{url: " http://a,b:1, http://[::1],a:4001/\n", addresses: []string{"a:4001", "b:1", "[::1]:4001"}},
		{url: "https://A.example/db/", addresses: []string{"a.example:443"}, prefix: "/db"},
		{url: "http://ada:p%40ss@a", addresses: []string{"a:4001"}, authorization: "Basic YWRhOnBAc3M="},
		{url: "http://:token@a?replay=0", addresses: []string{"a:4001"}, authorization: "Bearer token"},
	} {
		c, err := parseConfig(test.url, nil)
		if err != nil {
			t.Errorf("%q: %v", test.url, err)
			continue
		}
		got := c.cluster
		if !slices.Equal(got.Addresses, test.addresses) || got.PathPrefix != test.prefix ||
			got.Authorization != test.authorization {
			t.Errorf("%q: got %+v", test.url, got)
		}
	}
}

func TestInvalidURLIsExplainedButNotQuoted(t *testing.T) {
	for url, want := range map[string]string{
		"secret:4001":                    "invalid URL",
		"http://ada:secret":              "invalid URL",
		"http://ada:secret/x@a":          "invalid URL",
		"http://ada:secret%zz@a":         "invalid URL",
		"http://ada:1?secret@a":          "invalid URL",
		"http://a:65536":                 "invalid URL",
		"http://a,":                      "invalid URL",
		"https://a,http://b":             "invalid URL",
		"http://:secret%0Ax@a":           "invalid token",
		"http://a?secret=secret":         "unknown parameter",
		"http://a?consistency=secret":    "invalid consistency",
		"http://a?replay=secret":         "invalid replay",
		"http://a?time_format=secret":    "invalid time_format",
		"http://a?timeout=-1":            "invalid timeout",
		"http://a?retry_timeout=NaN":     "invalid retry_timeout",
		"http://a?freshness=1":           "freshness requires",
		"http://a?ca_cert=secret":        "require an https:// URL",
		"https://a?ca_cert=secret":       "could not read ca_cert",
		"https://a?client_key=secret":    "requires client_cert",
		"https://a?client_cert=secret.x": "could not load client_cert",
	} {
		_, err := NewConnector(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
	}
}

func TestLevelIsAlwaysSentAndFreshnessIsStrict(t *testing.T) {
	for query, want := range map[string]string{
		"":                             "&level=linearizable",
		"consistency=none&freshness=2": "&level=none&freshness=2000ms&freshness_strict",
	} {
		c, err := parseConfig("http://a?"+query, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.addConsistency(""); got != want {
			t.Errorf("%q: got %q, want %q", query, got, want)
		}
	}
}
