"""Green needs proof: work that stops getting done is reported, whatever the cause."""
