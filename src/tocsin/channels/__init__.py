"""Alert channels. Each kind has its own module and an entry in `registry`.

`port` defines the interface, `settings` validates configuration, `texts` and `style` provide the
shared wording and colours, and `json_client` calls HTTP services.
"""
