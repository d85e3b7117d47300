"""Calls every tool of `ouro demo` with the official client of the Model Context Protocol.

An assistant that follows the answers must find the missing variable within three calls and 4,000 tokens.
"""

import asyncio
import json
import re
import subprocess
from typing import Any

from tests.real.harness import Failed, Story, call_in_process, node_modules, virtual_environment
from tests.real.marks import mark
from tests.real.operations.demo_server import start_demo

pytestmark = mark.assistants

MAX_TOKENS = 4000
COUNT_TOKENS = "console.log(require('js-tiktoken').getEncoding('o200k_base').encode(fs.readFileSync(0, 'utf8')).length)"


class Conversation:
    """Keeps all that a model would read and write."""

    def __init__(self, client: Any) -> None:
        self.client = client
        self.texts: list[str] = [client.instructions]

    async def list_tools(self) -> list[Any]:
        tools: list[Any] = (await self.client.list_tools()).tools
        self.texts += [tool.model_dump_json(by_alias=True, exclude_none=True) for tool in tools]
        return tools

    async def call(self, tool: str, pattern: str, **arguments: str) -> re.Match[str]:
        """Returns the match of `pattern`, which the answer must have."""
        result = await self.client.call_tool(tool, arguments)
        text = result.content[0].text
        self.texts += [f"{tool} {json.dumps(arguments)}", text]

        found = re.search(pattern, text)
        if result.is_error or not found or "\nLink: http://127.0.0.1:" not in text:
            raise Failed(f"{tool} {arguments} should have {pattern} and a link:\n{text}")
        return found

    def count_tokens(self) -> int:
        folder = node_modules("js-tiktoken@1.0.21").parent
        return int(subprocess.check_output(["node", "-e", COUNT_TOKENS], input="\n".join(self.texts), text=True, cwd=folder))


async def find_missing_variable(story: Story, chat: Conversation) -> None:
    tools = await chat.list_tools()
    story.check("seven tools only read", [tool.annotations.read_only_hint for tool in tools] == [True] * 7, tools)

    advice = await chat.call("health", r"(?m)^Next: `(\w+)` (.*)")
    arguments = dict(re.findall(r"(\w+)=«?([^» ]+)", advice[2]))
    advice = await chat.call(advice[1], r"(?s)DATABASE_URL is missing.*\nNext: `(\w+)` with the same arguments", **arguments)
    await chat.call(advice[1], r"(?s)\nrelease: .*\nnew: .*DATABASE_URL", **arguments)

    tokens = chat.count_tokens()
    story.check(f"three calls find the variable and its release in {tokens} tokens", tokens <= MAX_TOKENS, "\n".join(chat.texts))


async def read_logs_and_metrics(chat: Conversation) -> None:
    tenant = "meetups"
    await chat.call("names", "«meetups»", of="tenants")
    await chat.call("names", "«meetup-site»", of="applications", tenant=tenant)
    await chat.call("names", "«service_name»", of="log_labels", tenant=tenant)
    await chat.call("search", "Z «.*DATABASE_URL", text="database_url", tenant=tenant)

    lines = await chat.call("errors", "`query` tenant=«meetups» query=«(.*)»", tenant=tenant)
    await chat.call("query", "Z «", query=lines[1], tenant=tenant)
    await chat.call("query", r"» \d+ at ", query='sum(count_over_time({service_name="meetup-site"}[1h]))', tenant=tenant)

    metric = await chat.call("names", "\n«(.*)»", of="metrics", contains="memory", tenant=tenant)
    await chat.call("query", r" at \d{4}-", query=metric[1], step="1m", tenant=tenant)


async def find_repeated_query(chat: Conversation) -> None:
    tenants = await chat.call("names", r"(?s)\n«.*»", of="tenants")
    for tenant in re.findall("«(.*)»", tenants[0]):
        views = await chat.call("trace", r"repeats .* id=«(\w+)»|\nLink", tenant=tenant)
        if views[1]:
            await chat.call("trace", r"«\d+ . .*SELECT", id=views[1], tenant=tenant)
            await chat.call("names", "«resource.service.name»", of="span_attributes", tenant=tenant)
            await chat.call("query", " id=«", query="{kind=server}", tenant=tenant)
            await chat.call("query", " max ", query="{} | rate()", language="traceql", tenant=tenant)
            return
    raise Failed("no view repeats a query")


async def check_tools(story: Story, url: str) -> None:
    from mcp import Client

    async with Client(url, mode="legacy") as client:
        await Conversation(client).call("health", "«meetup-site»")
        story.check(f"version {client.protocol_version} works, with its handshake", client.protocol_version < "2026")

    async with Client(url) as client:
        chat = Conversation(client)
        try:
            await find_missing_variable(story, chat)
            await read_logs_and_metrics(chat)
            await find_repeated_query(chat)
        finally:
            story.write("conversation.txt", "\n\n".join(chat.texts))
        story.check(f"every tool answers in version {client.protocol_version}", client.protocol_version > "2026")

        wrong = await client.call_tool("errors", {"tenant": "meetups", "application": "meetup"})
        story.check("an error names the near application", wrong.is_error and "«meetup-site»" in wrong.content[0].text, wrong)


def check_demo() -> None:
    with Story("assistants") as story:
        asyncio.run(check_tools(story, f"{start_demo(story).url}/mcp"))


def test_assistants() -> None:
    call_in_process(f"{__name__}:check_demo", python=virtual_environment("mcp>=2.4,<3"))
