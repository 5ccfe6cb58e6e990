package quorlite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

// openSession returns a new session with the connector's settings.
func (c *Connector) openSession(ctx context.Context) (*session, error) {
	pragmas, err := c.listSetupPragmas(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{client: c.client, config: c.config}
	key := strings.Join(pragmas, ";")
	if baton, ok := c.initialBatons.Load(key); ok {
		s.becomeIdle(baton.(string))
		return s, nil
	}
	for _, pragma := range pragmas {
		// Like a query, these PRAGMAs cannot commit, so their outcome is never unknown.
		setup := &call{statement: hrana.EncodeStatement(pragma), kind: sqltext.Query, canRunLocally: true}
		if _, err := s.send(ctx, setup); err != nil {
			// The application has not written this statement, and the server's message does not name it.
			if e, ok := errors.AsType[*Error](err); ok {
				e.Message = fmt.Sprintf("could not set up the connection with %s: %s", pragma, e.Message)
			}
			return nil, err
		}
	}
	c.initialBatons.Store(key, s.baton)
	return s, nil
}

// listSetupPragmas returns the statements that a new session needs, where its settings differ from the defaults.
func (c *Connector) listSetupPragmas(ctx context.Context) ([]string, error) {
	isEnforced, err := c.shouldEnforceForeignKeys(ctx)
	if err != nil {
		return nil, err
	}
	var pragmas []string
	if !isEnforced {
		pragmas = append(pragmas, "PRAGMA foreign_keys=OFF")
	}
	if timeout := c.config.lockTimeout; timeout != nil {
		pragmas = append(pragmas, fmt.Sprintf("PRAGMA busy_timeout=%d", min(timeout.Milliseconds(), math.MaxInt32)))
	}
	return append(pragmas, c.config.standIn.Pragmas...), nil
}

// shouldEnforceForeignKeys returns the URL's setting, or else requests the cluster's. A libSQL stream cannot report it,
// because a stream always starts with foreign keys on.
func (c *Connector) shouldEnforceForeignKeys(ctx context.Context) (bool, error) {
	if c.config.foreignKeys != nil {
		return *c.config.foreignKeys, nil
	}
	level := c.config.consistency
	if level == "strong" {
		// A strong read would append a log entry for each connection.
		level = "linearizable"
	}
	req := &cluster.Request{
		Path:  "/db/query?skip_statistics&sqlite_code&level=" + level,
		Body:  []byte(`["PRAGMA foreign_keys"]`),
		Route: cluster.Route{IsLocalRead: c.config.readsLocally()},
	}
	body, err := c.client.Send(ctx, req, c.config.retryTimeout)
	if err != nil {
		return false, newRequestError(ctx, err)
	}
	return parseForeignKeysSetting(body)
}

func parseForeignKeysSetting(body []byte) (bool, error) {
	var resp struct {
		Results [1]struct {
			Values [][1]int `json:"values"`
			Code   string   `json:"sqlite_code"`
		} `json:"results"`
	}
	if json.Unmarshal(body, &resp) == nil {
		switch result := resp.Results[0]; {
		case len(result.Values) == 1:
			return result.Values[0][0] != 0, nil
		case result.Code == "SQLITE_AUTH":
			// A user who is restricted to some tables cannot read the setting, so keep the safe value.
			return true, nil
		}
	}
	message := fmt.Sprintf("could not read the cluster's foreign_keys setting: %.500s", body)
	return false, newError(codeBusy, ErrUnavailable, message)
}
