"""The HTML part of an email: responsive, with light and dark themes."""

from collections.abc import Sequence
from html import escape
from typing import Final

from tocsin.channels import alert_body, texts
from tocsin.channels.links import collect_links
from tocsin.channels.style import COLOURS, choose_style
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.notification import Notification

MAX_SUBJECTS: Final = 50
MAX_ERROR: Final = 500
MAX_OUTPUT: Final = 2_000
MAX_LISTED_ERROR: Final = 200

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
            *_render_body(notice),
            *_render_output(notice),
            *_render_links(notice),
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
    incident = notice.incident
    if notice.is_test_or_report:
        return [
            _render_paragraph(line) for line in alert_body.body_text(notice, excerpt=0).splitlines()
        ]
    if len(incident.subjects) == 1:
        (subject,) = incident.subjects
        # The error and the output get their own blocks.
        lines = alert_body.body_text(notice, error=0, excerpt=0).splitlines()
        return [
            *map(_render_paragraph, lines[:1]),
            *_render_error(subject, notice, MAX_ERROR),
            *map(_render_paragraph, lines[1:]),
        ]
    subjects, omitted = texts.subjects_to_list(notice, MAX_SUBJECTS)
    rows = [_render_incident_subject(subject, notice) for subject in subjects]
    if omitted:
        rows.append(_render_paragraph(f"and {omitted:,} more"))
    rows += map(_render_paragraph, alert_body.format_user_action(notice))
    notes = [*alert_body.format_context(notice), *alert_body.format_channel_errors(notice)]
    return [*rows, *map(_render_paragraph, notes)]


def _render_incident_subject(subject: Subject, notice: Notification) -> str:
    name = escape(texts.format_subject_name(subject))
    description = escape(texts.describe_subject_status(subject, notice))
    return (
        '<div class="line" style="padding:8px 0;border-bottom:1px solid #d8dee4;'
        f'overflow-wrap:anywhere"><b><bdi>{name}</bdi></b> {description}'
        f"{''.join(_render_error(subject, notice, MAX_LISTED_ERROR))}</div>"
    )


def _render_error(subject: Subject, notice: Notification, max_length: int) -> Sequence[str]:
    error = texts.truncate(texts.error_text(subject, notice), max_length)
    if not error or subject.recovered_at is not None:
        return []
    return [_render_preformatted(error)]


def _render_output(notice: Notification) -> Sequence[str]:
    if notice.output is not None:
        return [_render_preformatted(texts.clean_lines(notice.output.text))]
    if labelled := alert_body.get_output_excerpt(notice, MAX_OUTPUT):
        return [_render_paragraph(f"{labelled[0]}:"), _render_preformatted(labelled[1])]
    return []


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
