"""Accounts, roles and a browser for tests of single sign-on."""

import httpx

PUBLIC_URL = "https://tocsin.example.com"
AUDIENCE = "urn:tocsin"
ROLES = r"""
    editor@shop:groups=shop, viewer@shop:groups=support, operator@billing:groups=support
    viewer@*:groups=staff, admin@shop:realm.roles=lead, operator@default:sub=machine
    admin@*:email=root@example.com, viewer@ldap:https://example.com/dn=CN=a\,DC=b
    viewer@api:scope=read, admin@team:groups=owners
"""
ACCOUNTS = {
    "editor": {"email": "editor@example.com", "groups": ["shop", "support"]},
    "guest": {"name": "Guest"},
    "leaver": {"email": "leaver@example.com", "groups": ["owners"]},
    "colleague": {"groups": ["owners"]},
}
JOB = {"schedule": {"every": "1d"}, "target": {"log": "text"}}
SESSION = "/api/v1/session"


class Browser(httpx.Client):
    def at(self, node, method, path=SESSION, **options):
        return self.request(method, f"http://127.0.0.1:{node.port}{path}", **options)

    def authorize(self, node, login, **changed):
        """Visit the provider, and return the parameters of its redirect."""
        url = httpx.URL(self.at(node, "POST", f"{SESSION}/oidc").json()["url"])
        url = url.copy_merge_params(changed)
        while url.host == "127.0.0.1":
            form = url.path.startswith("/interaction/")
            response = self.post(url, data={"login": login}) if form else self.get(url)
            url = url.join(response.headers["location"])
        return {name: url.params[name] for name in ("code", "state")}

    def complete(self, node, redirect, **options):
        return self.at(node, "POST", f"{SESSION}/oidc/callback", json=redirect, **options)


def send(node, token, path=SESSION, body=None):
    headers = {"Authorization": f"Bearer {token}"}
    return node.client.request("POST" if body else "GET", path, json=body, headers=headers)
