"""Read values from a Prometheus scrape."""

from prometheus_client.parser import text_string_to_metric_families


def total(scrape, name, **labels):
    return sum(
        sample.value
        for family in text_string_to_metric_families(scrape.raise_for_status().text)
        for sample in family.samples
        if sample.name == name and sample.labels.items() >= labels.items()
    )
