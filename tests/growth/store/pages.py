"""Read every page of a list."""


async def read_pages(api, path, headers=None, **params):
    pages, params = [], {name: value for name, value in params.items() if value is not None}
    while True:
        page = (await api.ask("GET", path, params=params, headers=headers)).json()
        pages.append(page["items"])
        if page["next_cursor"] is None:
            return pages
        params["cursor"] = page["next_cursor"]


def ids(*pages):
    return [one["id"] for page in pages for one in page]
