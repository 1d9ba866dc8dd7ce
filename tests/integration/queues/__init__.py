"""Queue targets and the SQS input, against RabbitMQ and moto."""
