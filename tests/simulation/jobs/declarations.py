"""What the OpenAPI document declares: operations, their fields, and the choices of each field."""

ALIASES = {"JobPutIn": "JobIn"}
"""Schemas that only repeat the fields of another."""


class Declarations:
    """Items are named ``POST /jobs``, ``RetryIn.initial`` or ``JobIn.overlap=skip``."""

    def __init__(self, document):
        self._schemas = document["components"]["schemas"]
        self.operations = {
            f"{method.upper()} {path.removeprefix('/api/v1')}": operation
            for path, methods in document["paths"].items()
            for method, operation in methods.items()
            if method not in {"get", "head"}
        }

    def body(self, operation):
        """Return the name of the schema of an operation's JSON body, or ``None``."""
        content = self.operations[operation].get("requestBody", {}).get("content", {})
        return next(iter(self.objects(content.get("application/json", {}).get("schema", {}))), None)

    def parameters(self, operation):
        listed = self.operations[operation].get("parameters", ())
        return [one["name"] for one in listed if one.get("in") == "query"]

    def fields(self, name):
        return self._schemas[name]["properties"]

    def required(self, name):
        return self._schemas[name].get("required", ())

    def _alternatives(self, schema, name=None):
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            yield from self._alternatives(self._schemas[name], name)
        elif nested := schema.get("anyOf") or schema.get("oneOf"):
            for one in nested:
                yield from self._alternatives(one)
        elif schema.get("type") == "array":
            yield from self._alternatives(schema.get("items", {}))
        else:
            yield name, schema

    def objects(self, schema):
        """Return the names of the objects that a field, or each of its items, can be."""
        return [name for name, one in self._alternatives(schema) if name and "properties" in one]

    def choices(self, schema):
        """Return the values of an enumeration or a boolean."""
        return [
            value
            for _, one in self._alternatives(schema)
            for value in one.get("enum", (True, False) if one.get("type") == "boolean" else ())
        ]

    def items(self, operation):
        """Return everything that a request for an operation can contain."""
        found = {operation, *(f"{operation}?{name}" for name in self.parameters(operation))}
        unread = list(filter(None, [self.body(operation)]))
        while unread:
            name = unread.pop()
            for field, schema in self.fields(name).items():
                item = f"{ALIASES.get(name, name)}.{field}"
                found |= {item, *(f"{item}={value}" for value in self.choices(schema))}
                unread += self.objects(schema)
        return found

    def used(self, name, value):
        """Yield the items that an object contains."""
        for field, given in value.items():
            item, schema = f"{ALIASES.get(name, name)}.{field}", self.fields(name)[field]
            yield item
            for one in given if isinstance(given, list) else [given]:
                if one in self.choices(schema):
                    yield f"{item}={one}"
                for nested in self.objects(schema) if isinstance(one, dict) else ():
                    if one.keys() <= self.fields(nested).keys():
                        yield from self.used(nested, one)
