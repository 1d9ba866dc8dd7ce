"""Write ``emails.txt`` anew."""

from tests.simulation.alerts.messages.examples import SNAPSHOT, collect_examples, render

SNAPSHOT.write_text(render(collect_examples()), encoding="utf-8")
