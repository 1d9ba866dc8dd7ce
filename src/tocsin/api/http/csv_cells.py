"""CSV cells that a spreadsheet cannot mistake for formulas."""

_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")


def escape_csv_cell(cell: str) -> str:
    """Prefix a CSV cell with an apostrophe if a spreadsheet might not treat it as text.

    This applies to formulas (``=``, ``+``, ``-``, ``@``), numbers (``007``), dates (``mar-1``) and
    booleans. Some spreadsheets split cells at semicolons, so the text after each is checked too.
    """
    lower = cell.lower()
    is_date = lower.startswith(_MONTHS) and any(map(str.isdigit, cell))
    plain = not cell or (cell[0].isalpha() and not is_date and lower not in {"true", "false"})
    return (cell if plain else f"'{cell}").replace(";", ";'")
