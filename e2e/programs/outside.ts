// Every host outside the fence of e2e/fence.slow.test.ts: a provider, and the files in /srv for git and pip. It serves
// TLS on port 443 with the certificate in /tls, and plain HTTP on ports 53 and 80.

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import http, { type RequestListener } from 'node:http';
import https from 'node:https';
import { createProvider } from '../../examples/provider/provider.ts';

const provider = await createProvider();

const serve: RequestListener = (request, response) => {
  const { url = '', method, headers } = request;
  const { pathname } = new URL(url, 'http://outside');
  if (/^\/(?:git|pip)\//.test(pathname))
    readFile(`/srv${pathname}`).then(
      (bytes) => response.end(bytes),
      () => response.writeHead(404).end(),
    );
  else
    request.pipe(
      http.request(provider.url + url, { method, headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
      ),
    );
};

https
  .createServer({ cert: readFileSync('/tls/tls.crt'), key: readFileSync('/tls/tls.key') }, serve)
  .listen(443);
for (const port of [53, 80]) http.createServer(serve).listen(port);
