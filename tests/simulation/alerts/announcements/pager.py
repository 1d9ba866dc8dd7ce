"""A PagerDuty service, in which only a key that has no open alert pages somebody."""


class Pager:
    def __init__(self, events):
        self.events = events

    def _replay(self):
        pages, keys = [], set()
        for event in self.events:
            if event["event_action"] == "resolve":
                keys.discard(event["dedup_key"])
            elif event["event_action"] == "trigger" and event["dedup_key"] not in keys:
                keys.add(event["dedup_key"])
                pages.append(event["payload"]["summary"])
        return pages, keys

    @property
    def pages(self):
        """The titles with which somebody was paged."""
        return self._replay()[0]

    @property
    def open(self):
        """The keys of the open alerts."""
        return self._replay()[1]


async def add_pager(site, *, default=True):
    settings = {"routing_key": "0" * 32, "api_url": "https://hooks.example.com"}
    body = {"kind": "pagerduty", "default": default, "settings": settings}
    await site.api("PUT", "/channels/pager", body)
    await site.add_inbox("team", default=True)
    return Pager(site.messages["enqueue"])
