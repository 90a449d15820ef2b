# Builds Flyball's image with `docker build .`, and that of examples/kubernetes with `--target examples`.
# scripts/image/images.ts defines their contents. `make image` also names them as the chart expects, and delivers them.

# Any Debian image with npm and libatomic1. Only its C and C++ runtime libraries reach the result.
ARG BASE=docker.io/library/node:26-slim

FROM ${BASE} AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
COPY scripts/bundled/package.json scripts/bundled/
# The project's own install script needs the sources, so run only the one that installs the pinned Node.
RUN npm ci --ignore-scripts --loglevel=error && npm rebuild node
COPY . .
RUN node_modules/node/bin/node scripts/build-layers.ts /layers

FROM scratch AS runtime
COPY --from=build /layers/node /
ENV PATH=/usr/local/bin:/usr/bin:/bin
USER 65532:65532

FROM runtime AS examples
COPY --from=build /layers/examples /
ENTRYPOINT ["/usr/local/bin/node"]

FROM runtime AS app
COPY --from=build /layers/app /
ENTRYPOINT ["/usr/local/bin/node", "--max-semi-space-size=8", "--no-concurrent-recompilation", "/app/dist/bundle/main.js"]
