"""The HTML part of an email: responsive, with light and dark themes."""

from collections.abc import Sequence
from html import escape

from tocsin.channels import alert_body, texts
from tocsin.channels.email_outline import MAX_ERROR, MAX_OUTPUT, outline_email
from tocsin.channels.links import collect_links
from tocsin.channels.style import COLOURS, choose_style
from tocsin.channels.subject_groups import SubjectGroup
from tocsin.domain.alerts.notification import Notification

# Styles are inline because some clients ignore style sheets. The sheet adds the dark theme.
_FONT = "font-family:-apple-system,'Segoe UI',Roboto,Helvetica,Arial,sans-serif"
_STYLESHEET = """
:root{color-scheme:light dark}
@media (prefers-color-scheme:dark){
.page{background:#0d1117!important}
.card{background:#161b22!important;border-color:#30363d!important}
.text{color:#e6edf3!important}
.small{color:#9da7b3!important}
.error{background:#0d1117!important;color:#e6edf3!important}
.line{border-color:#30363d!important}
.link{color:#79b8ff!important}
}
"""
_ERROR = (
    "margin:8px 0 0;padding:8px 12px;background:#f6f8fa;color:#1f2328;border-radius:4px;"
    "font:13px/1.5 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;"
    "white-space:pre-wrap;overflow-wrap:anywhere"
)


def render_html(notice: Notification) -> str:
    """Render the notification as HTML, escaping all user text."""
    colour = f"#{COLOURS[choose_style(notice)]:06x}"
    title = escape(texts.format_headline(notice))
    rows = "\n".join(
        [
            *(_render_outline(notice) if notice.incident.subjects[1:] else _render_body(notice)),
            f'<p class="small" style="margin:20px 0 0;font-size:13px;color:#57606a">'
            f"{escape(texts.format_footer(notice))}</p>",
        ]
    )
    return f"""<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>{title}</title>
<style>{_STYLESHEET}</style>
</head>
<body class="page" style="margin:0;padding:16px;background:#f6f8fa;{_FONT}">
<div class="card" style="max-width:600px;margin:0 auto;background:#ffffff;\
border:1px solid #d0d7de;border-radius:8px;overflow:hidden">
<h1 dir="auto" style="margin:0;padding:16px 20px;background:{colour};color:#ffffff;\
font-size:18px;line-height:1.4;font-weight:600;overflow-wrap:anywhere">{title}</h1>
<div class="text" style="padding:16px 20px 20px;font-size:15px;line-height:1.5;color:#1f2328">
{rows}
</div>
</div>
</body>
</html>
"""


def _render_body(notice: Notification) -> Sequence[str]:
    # The error and the output get their own blocks.
    lines = alert_body.body_text(notice, error=0, excerpt=0).splitlines()
    rows = [*map(_render_paragraph, lines)]
    for subject in notice.incident.down:
        if error := texts.truncate(texts.error_text(subject, notice), MAX_ERROR):
            rows.insert(1, _render_preformatted(error))
    if notice.output is not None:
        rows.append(_render_preformatted(texts.clean_lines(notice.output.text)))
    elif excerpt := alert_body.get_output_excerpt(notice, MAX_OUTPUT):
        rows.append(_render_labelled(*excerpt))
    return [*rows, *_render_links(notice)]


def _render_outline(notice: Notification) -> Sequence[str]:
    outline = outline_email(notice)
    return [
        *(_render_labelled(label, text) for label, text in outline.causes),
        *_render_links(notice),
        *map(_render_paragraph, outline.actions),
        *map(_render_group, outline.groups),
        *map(_render_paragraph, outline.notes),
    ]


def _render_group(group: SubjectGroup) -> str:
    return (
        '<div class="line" style="padding:8px 0;border-bottom:1px solid #d8dee4;'
        f'overflow-wrap:anywhere"><b><bdi>{escape(group.names)}</bdi></b> {escape(group.status)}'
        f"{_render_preformatted(group.error) if group.error else ''}</div>"
    )


def _render_labelled(label: str, text: str) -> str:
    return _render_paragraph(f"{label}:") + _render_preformatted(text)


def _render_preformatted(text: str) -> str:
    return f'<div class="error" dir="auto" style="{_ERROR}">{escape(text)}</div>'


def _render_paragraph(text: str) -> str:
    return f'<p dir="auto" style="margin:8px 0 0;overflow-wrap:anywhere">{escape(text)}</p>'


def _render_links(notice: Notification) -> Sequence[str]:
    links = [
        f'<a class="link" href="{escape(link.url)}" style="color:#0969da;font-weight:600;'
        f'margin-right:20px">{escape(link.title)}</a>'
        for link in collect_links(notice)
    ]
    return [f'<p style="margin:20px 0 0">{" ".join(links)}</p>'] if links else []
