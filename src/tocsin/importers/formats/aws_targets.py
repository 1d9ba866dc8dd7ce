"""Convert EventBridge's Lambda and SQS targets to job targets."""

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from tocsin.importers.credentials import RequiredCredential
from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import get_mapping, get_text, get_text_with_placeholders
from tocsin.importers.references import PLACEHOLDER

_ARN = re.compile(r"arn:(aws|aws-cn|aws-us-gov):(lambda|sqs):([a-z0-9-]+):(\d{12}):([\w.:$-]+)")
_TIME, _ID = "<aws.scheduler.scheduled-time>", "<aws.scheduler.execution-id>"
_SCHEDULE_ARN = "<aws.scheduler.schedule-arn>"
_CONTEXT = {
    _TIME: "{{ fire_time }}",
    _ID: "{{ execution_id }}",
    "<aws.scheduler.attempt-number>": "{{ attempt }}",
}


def convert_lambda_or_sqs_target(
    rule: Mapping[str, Any], target: Mapping[str, Any]
) -> tuple[dict[str, Any], str]:
    """Convert an AWS target to arguments for ``ImportCollector.add_job``, and a note for the user.

    Raises ``Untranslatable`` unless the target is a Lambda function or an SQS queue.
    """
    arn = get_text(target, "Arn")
    if not arn:
        raise Untranslatable("its targets are not in this file")
    parts = _ARN.fullmatch(arn)
    if parts is None:
        raise Untranslatable(
            f"its target {arn} is not a Lambda function, an SQS queue or a listed API destination"
        )
    partition, service, region, account, resource = parts.groups()
    reject_computed_input(target)
    own_arn = get_text_with_placeholders(rule, "Arn")
    text, is_schedule = get_text_with_placeholders(target, "Input"), "Target" in rule
    placeholders = _CONTEXT if is_schedule or not text else {}
    if is_schedule and _SCHEDULE_ARN in text:
        if not own_arn:
            raise Untranslatable(f"its input has {_SCHEDULE_ARN}, and that ARN is not in this file")
        text = text.replace(_SCHEDULE_ARN, own_arn)
    event = {
        "version": "0",
        "id": _ID,
        "detail-type": "Scheduled Event",
        "source": "aws.scheduler" if is_schedule else "aws.events",
        "account": account,
        "time": _TIME,
        "region": region,
        "resources": [own_arn] if own_arn and not PLACEHOLDER.search(own_arn) else [],
        "detail": "{}" if is_schedule else {},
    }
    origin = f"https://{service}.{region}.amazonaws.com{'.cn' if partition == 'aws-cn' else ''}"
    request: dict[str, Any]
    if service == "sqs":
        request = {"sqs": f"{origin}/{account}/{resource}"}
        if group := get_text(get_mapping(target, "SqsParameters"), "MessageGroupId"):
            request["message_group"] = group
        comment = "its credential needs sqs:SendMessage"
    else:
        request = {
            "url": f"{origin}/2015-03-31/functions/{quote(arn, safe='')}/invocations",
            "method": "POST",
            "headers": {"X-Amz-Invocation-Type": "Event", "Content-Type": "application/json"},
        }
        comment = "its credential needs lambda:InvokeFunction; success means the event was queued"
    request |= {"body_text": text} if text else {"body": event}
    credential = RequiredCredential(
        name_hint=f"aws-{account}",
        account=f"an IAM user in the account {account}",
        fields={"type": "aws"},
        secret_fields=("access_key_id", "secret_access_key"),
    )
    return {"target": request, "credential": credential, "placeholders": placeholders}, comment


def reject_computed_input(target: Mapping[str, Any]) -> None:
    """Raise ``Untranslatable`` if the target's input is computed from the event."""
    for name in ("InputTransformer", "InputPath"):
        if target.get(name):
            raise Untranslatable(f"{name} reads from the AWS event, which a job does not have")
