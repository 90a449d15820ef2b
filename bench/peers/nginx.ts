// nginx as the fastest common reverse proxy: one process, keep-alive connections, limit_req on.

import { userInfo } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { ConfiguredProxy, Site } from './configured-proxy.ts';

export const NGINX: ConfiguredProxy = {
  programs: [
    'nginx',
    '/usr/sbin/nginx',
    fileURLToPath(new URL('../../.cache/nginx/usr/sbin/nginx', import.meta.url)),
  ],
  versionFlag: '-v',
  fix: 'install it; on Debian `make bench` unpacks it into .cache',
  fileName: 'nginx.conf',
  words: (file) => ['-e', 'stderr', '-c', file],
  configuration,
};

function configuration({ directory, port, upstream }: Site): string {
  const { host } = new URL(upstream);
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map((name) => `  ${name}_temp_path ${directory}/${name};`)
    .join('\n');
  return `user ${userInfo().username};
daemon off;
master_process off;
worker_processes 1;
pid ${directory}/nginx.pid;
error_log stderr crit;
events { worker_connections 2048; }
http {
  access_log off;
${temporary}
  limit_req_zone $binary_remote_addr zone=callers:1m rate=1000000r/s;
  upstream provider { server ${host}; keepalive 256; keepalive_requests 100000000; }
  server {
    listen 127.0.0.1:${port};
    keepalive_requests 100000000;
    client_max_body_size 64m;
    client_body_buffer_size 2m;
    location / {
      limit_req zone=callers burst=100000 nodelay;
      proxy_pass http://provider;
      proxy_http_version 1.1;
      proxy_set_header Connection "";
      proxy_buffering off;
    }
  }
}
`;
}
