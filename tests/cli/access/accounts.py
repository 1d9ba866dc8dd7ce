"""Opening the link that a command has printed."""


def use_link(browser, output):
    body = {"token": output.strip().partition("#link=")[2], "password": "a long and unusual phrase"}
    assert browser.post("/session/password/set", json=body).status_code == 204
    session = browser.get("/session").json()
    browser.headers["Tocsin-CSRF"] = session["csrf_token"]
    return session["user"]["roles"]
