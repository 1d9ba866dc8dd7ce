"""Create and read SQS queues, and give a node their credential."""

from tests.integration.queues.jobs import put


def create(sqs, name, **attributes):
    return sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]


def add_credential(node, moto, name, origin, namespace="default"):
    headers = {"Tocsin-Namespace": namespace}
    put(node, "/secrets/AWS", {"value": moto.secret_access_key}, headers=headers)
    credential = {
        "type": "aws",
        "origins": [origin],
        "region": moto.region,
        "access_key_id": moto.access_key_id,
        "secret_access_key": "{{ secret.AWS }}",
    }
    put(node, f"/credentials/{name}", credential, headers=headers)


def receive(sqs, url):
    return sqs.receive_message(
        QueueUrl=url, MaxNumberOfMessages=10, AttributeNames=["All"], MessageAttributeNames=["All"]
    ).get("Messages", [])
