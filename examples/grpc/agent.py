# Limits a tool that is not an HTTP call: reserve before it runs, and settle afterwards. Python, with grpcio and
# grpcio-tools.
# Run: flyball run --policies policies/ --grpc-port 15581 -- python examples/grpc/agent.py
import os
import pathlib
import sys

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "proto"))
call_pb2 = grpc.protos("flyball/v1/call.proto")
protos, services = grpc.protos_and_services("flyball/v1/limits_service.proto")


def governed(limits, tool, work):
    call = call_pb2.Call(kind=call_pb2.CALL_KIND_TOOL, tool=tool)
    reserved = limits.Reserve(protos.ReserveRequest(call=call))
    outcome = protos.OUTCOME_FAILED
    try:
        result = work()
        outcome = protos.OUTCOME_COMPLETE
        return result
    finally:
        limits.Settle(protos.SettleRequest(reservation_id=reserved.reservation_id, outcome=outcome))


with grpc.insecure_channel(os.environ["FLYBALL_GRPC"]) as channel:
    limits = services.LimitsServiceStub(channel)
    for to in ["ann", "ben", "eve"]:
        try:
            governed(limits, "send_email", lambda: print(f"sent to {to}"))
        except grpc.RpcError as error:
            print(f"not sent to {to}: {error.details()}")
