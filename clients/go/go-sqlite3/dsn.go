package sqlite3

// No error message in this file quotes the DSN, because a malformed URL may contain a password anywhere.

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorlite"
)

var errLocalDatabase = errors.New("could not open a SQLite file or an in-memory database: this program was built " +
	"with Quorlite's stand-in for go-sqlite3; use the URL of a cluster instead, such as http://host1:4001,host2:4001")

// A translation collects the driver's equivalents for the parameters of a DSN.
type translation struct {
	query    url.Values
	settings quorlite.StandIn
}

// A parameter is one of go-sqlite3's parameters that has an effect. If a DSN has both names, the alias applies.
type parameter struct {
	name, alias string
	translate   func(t *translation, value string) error
}

var parameters = []parameter{
	{"_foreign_keys", "_fk", (*translation).setForeignKeys},
	{"_busy_timeout", "_timeout", (*translation).setBusyTimeout},
	{"_txlock", "", (*translation).setTransactionLock},
	{"_loc", "", (*translation).setLocation},
	{"mode", "", (*translation).setMode},
	{"_case_sensitive_like", "_cslike", enablePragma("case_sensitive_like")},
	{"_defer_foreign_keys", "_defer_fk", enablePragma("defer_foreign_keys")},
	{"_ignore_check_constraints", "", enablePragma("ignore_check_constraints")},
	{"_recursive_triggers", "_rt", enablePragma("recursive_triggers")},
	{"_writable_schema", "", enablePragma("writable_schema")},
	{"_secure_delete", "", (*translation).setSecureDelete},
	{"_query_only", "", enablePragma("query_only")},
	{"immutable", "", enablePragma("query_only")},
}

// fileParameters are SQLite's own parameters for how it accesses a file. See https://sqlite.org/uri.html.
var fileParameters = []string{"cache", "modeof", "nolock", "psow", "vfs"}

// parseDSN returns the URL and the settings for the driver.
func parseDSN(dsn string) (string, quorlite.StandIn, error) {
	// Many programs build the DSN as "file:" + path + "?_fk=1", where the configured path may have parameters too.
	address, rawQuery, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(dsn), "file:"), "?")
	if !strings.HasPrefix(address, "http://") && !strings.HasPrefix(address, "https://") {
		return "", quorlite.StandIn{}, errLocalDatabase
	}
	query, err := url.ParseQuery(strings.ReplaceAll(rawQuery, "?", "&"))
	// After a "?" in a password, the rest of the credentials and the host would be mistaken for a parameter.
	if err != nil || strings.ContainsAny(rawQuery, "@#") {
		return "", quorlite.StandIn{}, errors.New("invalid URL; percent-encode special characters in the user " +
			"name, the password and the parameters")
	}
	t := translation{query: query, settings: quorlite.StandIn{ConvertError: newError}}
	t.setDefault("time_format", "mattn")
	if err := t.translateQuery(); err != nil {
		return "", quorlite.StandIn{}, err
	}
	return address + "?" + t.query.Encode(), t.settings, nil
}

// translateQuery removes go-sqlite3's parameters from the query. The driver validates the remaining parameters.
func (t *translation) translateQuery() error {
	for _, p := range parameters {
		value := t.query.Get(p.name)
		t.query.Del(p.name)
		if p.alias != "" {
			value = cmp.Or(t.query.Get(p.alias), value)
		}
		if value == "" {
			continue
		}
		if err := p.translate(t, value); err != nil {
			return fmt.Errorf("invalid %s; %w", p.name, err)
		}
	}
	for name := range t.query {
		switch {
		case strings.HasPrefix(name, "_auth"):
			return errors.New("the _auth parameters are not supported; put credentials before the host, as " +
				"USER:PASSWORD@ or :TOKEN@")
		case strings.HasPrefix(name, "_") || slices.Contains(fileParameters, name):
			// The parameter tunes a local file, such as _journal_mode, or go-sqlite3 ignores it too.
			t.query.Del(name)
		}
	}
	return nil
}

func (t *translation) setForeignKeys(value string) error {
	isOn, err := parseBool(value)
	if err != nil {
		return err
	}
	t.setDefault("foreign_keys", strconv.FormatBool(isOn))
	return nil
}

func (t *translation) setBusyTimeout(value string) error {
	timeoutMs, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return errors.New("expected a number of milliseconds")
	}
	// To SQLite, a negative timeout is the same as 0.
	t.setDefault("timeout", strconv.FormatFloat(float64(max(timeoutMs, 0))/1000, 'f', -1, 64))
	return nil
}

// setDefault sets one of the driver's parameters unless the DSN has it, so that the configured URL can override a
// parameter that the program appends.
func (t *translation) setDefault(name, value string) {
	if !t.query.Has(name) {
		t.query.Set(name, value)
	}
}

func (t *translation) setTransactionLock(value string) error {
	switch strings.ToLower(value) {
	case "deferred":
		t.settings.DefersWriteLock = true
	case "immediate", "exclusive":
	default:
		return errors.New("expected deferred, immediate or exclusive")
	}
	return nil
}

func (t *translation) setLocation(value string) error {
	if strings.EqualFold(value, "auto") {
		t.settings.Location = time.Local
		return nil
	}
	location, err := time.LoadLocation(value)
	if err != nil {
		return errors.New("expected auto, or the name of a time zone such as Europe/Berlin")
	}
	t.settings.Location = location
	return nil
}

func (t *translation) setMode(value string) error {
	switch value {
	case "rw", "rwc":
		return nil
	case "ro":
		return enablePragma("query_only")(t, "on")
	case "memory":
		return errLocalDatabase
	default:
		return errors.New("expected ro, rw or rwc")
	}
}

// setSecureDelete does not ignore the parameter, because the program may rely on it to protect data.
func (t *translation) setSecureDelete(value string) error {
	if strings.EqualFold(value, "fast") {
		value = "on"
	}
	return enablePragma("secure_delete")(t, value)
}

// enablePragma returns the translation for a boolean PRAGMA that is off by default. If the server does not allow the
// PRAGMA, connecting fails.
func enablePragma(name string) func(*translation, string) error {
	return func(t *translation, value string) error {
		isOn, err := parseBool(value)
		if isOn {
			t.settings.Pragmas = append(t.settings.Pragmas, "PRAGMA "+name+"=ON")
		}
		return err
	}
}

func parseBool(value string) (bool, error) {
	switch strings.ToLower(value) {
	case "1", "yes", "true", "on":
		return true, nil
	case "0", "no", "false", "off":
		return false, nil
	default:
		return false, errors.New("expected on or off")
	}
}
