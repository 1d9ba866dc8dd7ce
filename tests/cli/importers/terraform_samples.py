"""Sample Terraform inputs for ``tocsin import``."""

LAMBDA = "arn:aws:lambda:eu-west-1:123456789012:function:bill:live"
SCHEDULE = f"""resource "aws_scheduler_schedule" "s" {{
  NAME
  schedule_expression = "rate(1 minute)"
  target {{ arn = "{LAMBDA}" }}
}}
resource "aws_scheduler_schedule_group" "g" {{}}
"""
TERRAFORM = """resource "google_cloud_scheduler_job" "a" {{
  name = "{name}"
  schedule = "0 3 1 1 *"
  http_target {{
    uri = "https://{host}/{name}"
    oidc_token {{
      service_account_email = google_service_account.scheduler.email
      audience = "{audience}"
    }}
  }}
}}"""
EXPRESSIONS = [
    ("(\n true\n ? false\n : true\n)", "false"),
    ('true ? 1 : "a"', '"1"'),
    ("[1 + 2 * 3, 10 - 2 - 3, 7 / 2, -7 % 3, 0.1 + 0.2, 1e3, 2.50]", "[7,5,3.5,-1,0.3,1000,2.5]"),
    ('[1 == "1", 1 == true, null == [], !true || 2 >= 2 && 1 != 2]', "[false,false,false,true]"),
    ('{ ("a") = 1, "b${1}" : 2, in = 3, 4 = null }', '{"4":null,"a":1,"b1":2,"in":3}'),
    ('"a${true ? "-${"b"}" : ""}"', '"a-b"'),
    ('["${1}", "${1}${true}", ""]', '[1,"1true",""]'),
    (r'"\u00e9\t\"\\n <&> $${1} %%{a} 5% $"', r'"é\t\"\\n \u003c\u0026\u003e ${1} %{a} 5% $"'),
    ('<<-E\n  a\\n\n    ${ {b = "}"}.b }\n\n  c\n  E\n', r'"a\\n\n  }\n\nc\n"'),
    ("<<E\n  a $${1}\nE\n", r'"  a ${1}\n"'),
    ('[for k, v in { b = 1, a = 2, c = 0 } : "${k}${v}" if v > 0]', '["a2","b1"]'),
    ('{ for i, v in ["a", "b", "a"] : v => i... }', '{"a":[0,2],"b":[1]}'),
    ('[for k, v in toset(["b", "a", "b"]) : k]', '["a","b"]'),
    ("[[{ a = [1, 2] }][*].a[0], [{ a = [1, 2] }].*.a[0], [5, 6].1]", "[[1],[1,2],6]"),
    ('[try({}.a, [][0], "c"), can({ a = 1 }.a), can(tonumber("x"))]', '["c",true,false]'),
    ("merge([{ a = 1 }, null, { a = 2, b = 3 }]...)", '{"a":2,"b":3}'),
    ('[lookup({ a = 1 }, "b", 2), coalesce("", null, "x"), element([1, 2], 3)]', '[2,"x",2]'),
    ('format("%s-%02d%%", "a", 5)', '"a-05%"'),
    ('join("-", compact(split(",", replace("a,,b c", " ", "_"))))', '"a-b_c"'),
    ("flatten(concat([range(2)], [range(3, 1), [[9]]]))", "[0,1,3,2,9]"),
    (
        '[upper("aß"), urlencode("a b/é~*"), trimsuffix("a//", "/")]',
        '["Aß","a+b%2F%C3%A9~%2A","a/"]',
    ),
    ('jsondecode(base64decode(base64encode("[1.0, true]")))', "[1,true]"),
    ('[tolist([1, "a"]), tomap({ a = true, b = "" })]', '[["1","a"],{"a":"true","b":""}]'),
    ("zipmap(keys({ b = 1, a = 2 }), values({ b = 1, a = 2 }))", '{"a":2,"b":1}'),
    ('[contains(["a"], "a"), length(distinct([1, 1])), max(1, 3), tostring(1)]', '[true,1,3,"1"]'),
]
MODULE = """
variable "live" {
  type    = bool
  default = true
}
variable "jobs" {
  type    = map(object({ cron = string, zone = optional(string, "Asia/Tokyo"), tries = number }))
  default = {
    bill = { cron = "0 1 * * *", tries = 2 }
    mail = { cron = "0 2 * * *", tries = 0, zone = "UTC" }
  }
}
resource google_cloud_scheduler_job each {
  for_each  = var.jobs
  name      = "shop-${each.key}"
  schedule  = each.value.cron
  time_zone = each.value.zone
  paused = (
    var.live
    ? false
    : true
  )
  dynamic "retry_config" {
    for_each = each.value.tries > 0 ? [each.value.tries] : []
    content { retry_count = retry_config.value }
  }
  http_target { uri = "https://a.example/${each.key}" }
}
resource "aws_cloudwatch_event_rule" "shard" {
  count               = var.live ? 2 : 0
  name                = "${var.stage}-${count.index}"
  schedule_expression = "cron(${count.index * 30} 3 * * ? *)"
}
resource "aws_cloudwatch_event_api_destination" "shop" {
  invocation_endpoint = "https://a.example/*"
}
resource "aws_cloudwatch_event_target" "shard" {
  count = length(aws_cloudwatch_event_rule.shard)
  rule  = aws_cloudwatch_event_rule.shard[count.index].name
  arn   = aws_cloudwatch_event_api_destination.shop.arn
  http_target { path_parameter_values = [count.index] }
}
"""


def job(expression, arguments=""):
    return f"""
resource "google_cloud_scheduler_job" "bill" {{
  schedule = "0 3 * * *"
  {arguments}
  http_target {{
    uri  = "https://a.example"
    body = base64encode(jsonencode({expression}))
  }}
}}
"""


def show_json(**resources):
    listed = [{"type": kind, "name": "a", "values": values} for kind, values in resources.items()]
    return {"terraform_version": "1", "values": {"root_module": {"resources": listed}}}
