package quorlite

import (
	"context"
	"time"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
)

// cleanupRetryTimeout is short, because the server eventually aborts a transaction that receives no ROLLBACK.
const cleanupRetryTimeout = time.Second

// sendRollback sends ROLLBACK. It returns the next baton, and whether a session can continue from that baton.
func sendRollback(
	ctx context.Context, client *cluster.Client, route cluster.Route, baton string,
) (next string, ok bool) {
	req := &cluster.Request{
		Path:  hrana.PipelinePath,
		Body:  hrana.EncodePipeline(baton, nil, hrana.EncodeStatement("ROLLBACK")),
		Route: route,
	}
	resp, err := sendPipeline(ctx, client, req, cleanupRetryTimeout)
	if err != nil || resp.State != hrana.Autocommit {
		return "", false
	}
	return resp.Baton, true
}

func rollBackInBackground(client *cluster.Client, route cluster.Route, baton string) {
	client.CleanUp(func(ctx context.Context) { sendRollback(ctx, client, route, baton) })
}

// resolveInBackground cleans up after a request outside a transaction that has received no response.
//
// The request may have begun a transaction whose baton is unknown. A resend aborts that transaction. It also prevents a
// write that has not been applied yet from being applied later.
func resolveInBackground(client *cluster.Client, req *cluster.Request) {
	req.ForbidExecution()
	client.CleanUp(func(ctx context.Context) {
		resp, err := sendPipeline(ctx, client, req, cleanupRetryTimeout)
		if err == nil && resp.State != hrana.Autocommit {
			sendRollback(ctx, client, req.Route, resp.Baton)
		}
	})
}
