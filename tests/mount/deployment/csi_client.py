#!/usr/bin/python3
"""A client of veristore-csi, on gRPC's own library.

    csi_client.py SOCKET METHOD [JSON]

It prints the response as JSON.  After an error it prints the code and the message, and exits with 1.
The fields are those of tools/csi/csi.proto.  For example:

    csi_client.py csi.sock CreateVolume '{"name": "a", "capacity_range": {"required_bytes": 1048576},
        "volume_capabilities": [{"mount": {}, "access_mode": {"mode": "MULTI_NODE_MULTI_WRITER"}}]}'
"""
import json
import os
import subprocess
import sys

import grpc
from google.protobuf import descriptor_pb2, json_format, message_factory

METHODS = {
    'csi.v1.Identity': {
        'GetPluginInfo': ('Empty', 'PluginInfo'),
        'GetPluginCapabilities': ('Empty', 'Capabilities'),
        'Probe': ('Empty', 'ProbeResponse')},
    'csi.v1.Controller': {
        'CreateVolume': ('CreateVolumeRequest', 'VolumeEntry'),
        'DeleteVolume': ('Id', 'Empty'),
        'ControllerExpandVolume': ('ExpandRequest', 'ExpandResponse'),
        'ValidateVolumeCapabilities': ('ValidateRequest', 'ValidateResponse'),
        'ListVolumes': ('ListVolumesRequest', 'ListVolumesResponse'),
        'GetCapacity': ('GetCapacityRequest', 'GetCapacityResponse'),
        'CreateSnapshot': ('CreateSnapshotRequest', 'SnapshotEntry'),
        'DeleteSnapshot': ('Id', 'Empty'),
        'ListSnapshots': ('ListSnapshotsRequest', 'ListSnapshotsResponse')},
    'csi.v1.Node': {
        'NodeStageVolume': ('StageRequest', 'Empty'),
        'NodeUnstageVolume': ('VolumeAtPath', 'Empty'),
        'NodePublishVolume': ('PublishRequest', 'Empty'),
        'NodeUnpublishVolume': ('VolumeAtPath', 'Empty'),
        'NodeGetVolumeStats': ('VolumeAtPath', 'StatsResponse'),
        'NodeGetVolumeHealth': ('VolumeAtPath', 'HealthResponse'),
        'NodeExpandVolume': ('VolumeAtPath', 'Empty'),
        'NodeGetInfo': ('Empty', 'NodeInfo')},
    'pluginregistration.Registration': {
        'GetInfo': ('Empty', 'RegistrationInfo'),
        'NotifyRegistrationStatus': ('RegistrationStatus', 'Empty')},
}


def load_messages():
    folder = os.path.join(os.path.dirname(os.path.abspath(__file__)), '../../../tools/csi')
    compiled = subprocess.check_output(['protoc-c', '--descriptor_set_out=/dev/stdout', 'csi.proto'], cwd=folder)
    return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(compiled).file)


MESSAGES = load_messages()


def connect(socket):
    """As some kubelets do, it sends the socket's path as the authority."""
    return grpc.insecure_channel('unix:' + socket, options=[
        ('grpc.default_authority', socket), ('grpc.use_local_subchannel_pool', 1), ('grpc.enable_http_proxy', 0)])


def call_on(channel, method, timeout=120, **fields):
    """The response as a dictionary, in which 64-bit numbers are strings.  It raises grpc.RpcError."""
    service = next(name for name, methods in METHODS.items() if method in methods)
    request, response = (MESSAGES['csi.' + name] for name in METHODS[service][method])
    stub = channel.unary_unary(f'/{service}/{method}', request.SerializeToString, response.FromString)
    answer = stub(json_format.ParseDict(fields, request()), timeout=timeout)
    return json_format.MessageToDict(answer, including_default_value_fields=True, preserving_proto_field_name=True)


def call(socket, method, **fields):
    with connect(socket) as channel:
        return call_on(channel, method, **fields)


if __name__ == '__main__':
    try:
        print(json.dumps(call(sys.argv[1], sys.argv[2], **json.loads(sys.argv[3] if sys.argv[3:] else '{}'))))
    except grpc.RpcError as error:
        sys.exit(f'{error.code().name}: {error.details()}')
