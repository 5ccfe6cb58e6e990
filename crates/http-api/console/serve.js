// Development server: serves the current dist/ and proxies all other requests to a node.
//   node serve.js http://localhost:4001 [PORT]
import { readFile } from "node:fs/promises";
import { createServer, request } from "node:http";

const [node = "http://localhost:4001", port = "5173"] = process.argv.slice(2);
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'";
const TYPES = { html: "text/html", css: "text/css", js: "text/javascript", ico: "image/svg+xml" };

createServer(async (incoming, outgoing) => {
  const path = new URL(incoming.url, node).pathname;
  if (path.startsWith("/console/")) {
    const name = path.slice("/console/".length) || "index.html";
    const content = await readFile(`dist/${name.replaceAll("..", "")}`).catch(() => null);
    outgoing.writeHead(content ? 200 : 404, {
      "content-type": TYPES[name.split(".").at(-1)] ?? "text/plain",
      "content-security-policy": POLICY,
    });
    outgoing.end(content);
    return;
  }
  const upstream = request(
    new URL(incoming.url, node),
    { method: incoming.method, headers: incoming.headers },
    (response) => {
      outgoing.writeHead(response.statusCode, response.headers);
      response.pipe(outgoing);
    },
  );
  // Drop the connection instead of returning 502, so that the browser sees the same network error as without the proxy.
  upstream.on("error", () => incoming.destroy());
  outgoing.on("close", () => upstream.destroy());
  incoming.pipe(upstream);
}).listen(Number(port), () => console.log(`http://localhost:${port}/console/`));
