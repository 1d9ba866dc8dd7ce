"""Validation that the queue targets share."""

from collections import defaultdict

from tocsin.domain.calls.placeholders import Template
from tocsin.services.jobs.targets.base import Problems, target_problem


def check_routing_template(name: str, text: str, problems: Problems) -> str:
    """Validate a routing key or message group, and return it without its placeholders."""
    try:
        template = Template.parse(text)
    except ValueError as error:
        problems.append(target_problem(name, str(error), "placeholder"))
        return ""
    if template.secrets:
        problems.append(target_problem(name, "cannot use secrets: brokers log it", "placeholder"))
    return template.render(defaultdict(str))
