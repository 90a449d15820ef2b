# An Envoy on 127.0.0.1:10000 that checks each request to a service on 127.0.0.1:8080 with Flyball. See
# docs/guides/envoy.md.
#
#   flyball serve --policies examples/policies --grpc-port 15581
#   envoy --config-path examples/envoy/envoy.yaml
static_resources:
  listeners:
    - address: {socket_address: {address: 127.0.0.1, port_value: 10000}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: calls
                http_filters:
                  - name: envoy.filters.http.ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                      domain: flyball
                      # Flyball may hold a call for a quarter of this time. Envoy's default is 20 ms.
                      timeout: 20s
                      # Otherwise Envoy allows calls when Flyball does not respond.
                      failure_mode_deny: true
                      enable_x_ratelimit_headers: DRAFT_VERSION_03
                      rate_limit_service:
                        transport_api_version: V3
                        grpc_service: {envoy_grpc: {cluster_name: flyball}}
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: all
                      domains: ["*"]
                      routes:
                        # Model calls. The service reports their tokens in two response headers.
                        - match: {prefix: /v1/}
                          route: {cluster: service, timeout: 0s}
                          typed_per_filter_config:
                            envoy.filters.http.ratelimit:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute
                              rate_limits:
                                # Before the call: count one request, and check the token and dollar limits.
                                - actions:
                                    - &upstream {generic_key: {descriptor_key: upstream, descriptor_value: openai}}
                                    - &model {request_headers: {descriptor_key: model, header_name: x-model, skip_if_absent: true}}
                                    - &agent {request_headers: {descriptor_key: agent, header_name: x-agent, skip_if_absent: true}}
                                    - &user {request_headers: {descriptor_key: user, header_name: x-user, skip_if_absent: true}}
                                    - &session {request_headers: {descriptor_key: session, header_name: x-session-id, skip_if_absent: true}}
                                - actions: [{generic_key: {descriptor_key: unit, descriptor_value: total_tokens}}]
                                  hits_addend: {number: 0}
                                # After the call: report its tokens, with the same descriptor entries.
                                - actions: [*upstream, *model, *agent, *user, *session, {generic_key: {descriptor_key: unit, descriptor_value: input_tokens}}]
                                  hits_addend: {format: "%RESP(x-input-tokens)%"}
                                  apply_on_stream_done: true
                                - actions: [{generic_key: {descriptor_key: unit, descriptor_value: output_tokens}}]
                                  hits_addend: {format: "%RESP(x-output-tokens)%"}
                                  apply_on_stream_done: true
                        # Everything else is a tool call.
                        - match: {prefix: /}
                          route: {cluster: service}
                          typed_per_filter_config:
                            envoy.filters.http.ratelimit:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute
                              rate_limits:
                                - actions:
                                    - {generic_key: {descriptor_key: upstream, descriptor_value: tools}}
                                    - {request_headers: {descriptor_key: tool, header_name: x-tool, skip_if_absent: true}}
                                - actions: [*agent, *user, *session]
  clusters:
    - name: flyball
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      load_assignment:
        cluster_name: flyball
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 15581}}}
    - name: service
      load_assignment:
        cluster_name: service
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8080}}}
