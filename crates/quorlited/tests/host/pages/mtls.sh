# Restarts the node of docs/operations/tls.md with the page's flags for client certificates, and checks that the node
# rejects a client without a certificate.
process=$(cat "$PAGE/db1.lan:4001.pid")
kill -9 "$process"
while kill -0 "$process" 2>/dev/null; do sleep 0.05; done
command quorlited $flags -http-verify-client -http-ca-cert clients/ca.pem data >"$PAGE/mtls.log" 2>&1 &
ready() { curl --fail --cacert certs/ca.pem "$@" https://db1.lan:4001/readyz 2>/dev/null; }
until ready --cert clients/ada.pem --key clients/ada.key; do sleep 0.2; done
if ready; then exit 1; fi
