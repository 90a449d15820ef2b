# Publishes the gateway of the namespace `agents` through an Application Load Balancer, whose default health check
# works. This follows the AWS Load Balancer Controller's documentation, and has not been tested on AWS. Add these Helm values:
#
#   gateways:
#     agents:
#       extraEnv: [{name: FLYBALL_GATEWAY_DRAIN_DELAY, value: 60s}]
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: flyball-gateway
  namespace: agents
  annotations:
    # With the default, `internal`, only callers in your VPC can connect.
    alb.ingress.kubernetes.io/scheme: internet-facing
    alb.ingress.kubernetes.io/target-type: ip
    alb.ingress.kubernetes.io/listen-ports: '[{"HTTPS": 443}]'
    alb.ingress.kubernetes.io/backend-protocol: HTTPS
    alb.ingress.kubernetes.io/healthcheck-protocol: HTTPS
    # A held call sends nothing until it is allowed and the model responds. The default of 60 s would abort it.
    alb.ingress.kubernetes.io/load-balancer-attributes: idle_timeout.timeout_seconds=3600
    # The calls of a terminating pod may continue for the gateway's graceSeconds. The default is 300 s.
    alb.ingress.kubernetes.io/target-group-attributes: deregistration_delay.timeout_seconds=600
spec:
  ingressClassName: alb
  # The controller finds this host's certificate in AWS Certificate Manager.
  rules:
  - host: llm.example.com
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: flyball-gateway, port: {name: https}}}}
