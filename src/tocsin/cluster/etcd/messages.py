"""The subset of etcd's gRPC messages that Tocsin uses, with field numbers from ``rpc.proto``.

The classes are built at import, so no generated code ties Tocsin to a protobuf version. Enums are
declared as integers, which have the same wire format.
"""

from typing import Any

from google.protobuf import descriptor_pb2, message_factory

_MESSAGES = {
    "Empty": "",
    "Header": "uint64 member_id 2, int64 revision 3",
    "KeyValue": "bytes key 1, int64 mod_revision 3, bytes value 5",
    "Range": "bytes key 1, bytes range_end 2, int64 revision 4",
    "Ranged": "Header header 1, KeyValue[] kvs 2",
    "Put": "bytes key 1, bytes value 2",
    "Request": "Range range 1, Put put 2, Range delete 3",
    "Response": "Ranged range 1",
    "Compare": "int32 target 2, bytes key 3, int64 mod_revision 6",
    "Txn": "Compare[] compare 1, Request[] success 2, Request[] failure 3",
    "Done": "Header header 1, bool succeeded 2, Response[] responses 3",
    "Compact": "int64 revision 1, bool physical 2",
    "Create": "bytes key 1, bytes range_end 2, int64 start_revision 3",
    "Watch": "Create create 1",
    "Event": "KeyValue kv 2",
    "Watched": "bool canceled 4, int64 compact_revision 5, string reason 6, Event[] events 11",
    "Member": "uint64 id 1, string name 2, string[] peer_urls 3, bool is_learner 5",
    "Members": "Member[] members 2",
    "Add": "string[] peer_urls 1, bool is_learner 2",
    "Id": "uint64 id 1",
    "Alarm": "int32 action 1, uint64 member_id 2, int32 alarm 3",
    "Raised": "uint64 member_id 1, int32 alarm 2",
    "Alarms": "Raised[] alarms 2",
    "Status": "Header header 1, string version 2, int64 size 3, uint64 leader 4, "
    "string[] errors 8, int64 size_in_use 9, bool is_learner 10",
    "Login": "string name 1, string password 2",
    "Token": "string token 2",
}

_METHODS = {
    "KV/Range": ("Range", "Ranged"),
    "KV/Txn": ("Txn", "Done"),
    "KV/Compact": ("Compact", "Empty"),
    "Watch/Watch": ("Watch", "Watched"),
    "Cluster/MemberList": ("Empty", "Members"),
    "Cluster/MemberAdd": ("Add", "Empty"),
    "Cluster/MemberPromote": ("Id", "Empty"),
    "Cluster/MemberRemove": ("Id", "Empty"),
    "Maintenance/Alarm": ("Alarm", "Alarms"),
    "Maintenance/Defragment": ("Empty", "Empty"),
    "Maintenance/MoveLeader": ("Id", "Empty"),
    "Maintenance/Status": ("Empty", "Status"),
    "Auth/Authenticate": ("Login", "Token"),
}

MOD_REVISION, DEACTIVATE, NO_SPACE = 2, 2, 1


def _build_rpc_message_types() -> dict[str, tuple[Any, Any]]:
    file = descriptor_pb2.FileDescriptorProto(name="etcd.proto")
    for name, fields in _MESSAGES.items():
        message = file.message_type.add(name=name)
        for written in filter(None, fields.split(", ")):
            kind, field_name, number = written.split()
            field = message.field.add(name=field_name, number=int(number))
            field.label = field.LABEL_REPEATED if kind.endswith("[]") else field.LABEL_OPTIONAL
            kind = kind.removesuffix("[]")
            if kind in _MESSAGES:
                field.type, field.type_name = field.TYPE_MESSAGE, f".{kind}"
            else:
                field.type = getattr(field, f"TYPE_{kind.upper()}")
    classes = message_factory.GetMessages([file])
    return {
        name: (classes[request], classes[response])
        for name, (request, response) in _METHODS.items()
    }


METHODS = _build_rpc_message_types()
"""Request and response classes, by method."""
