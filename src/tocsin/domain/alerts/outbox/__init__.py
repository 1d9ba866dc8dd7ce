"""The outbox: what each channel has received, and which message it gets next."""
