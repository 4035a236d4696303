import { expect, test } from "vitest";
import { type ChatFormat, renderMessage } from "./chat-message.ts";

const render = (text: string, format: ChatFormat) => JSON.parse(renderMessage(text, format)) as object;
const card = (...lines: string[]) => ({
  type: "message",
  attachments: [
    {
      contentType: "application/vnd.microsoft.card.adaptive",
      content: {
        type: "AdaptiveCard",
        version: "1.2",
        body: lines.map((text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] })),
      },
    },
  ],
});

const hostile = "<!channel> @everyone *a* [bank](http://evil) <http://evil|bank> & #b";
const markdown = "\\<!channel\\> @\u200beveryone \\*a\\* \\[bank\\](http://evil) \\<http://evil\\|bank\\> & #b";

test.each<[ChatFormat, object]>([
  [
    "chat",
    {
      text: "&lt;!channel&gt; @\u200beveryone *a* [bank]\u200b(http://evil) &lt;http://evil|bank&gt; &amp; #b",
    },
  ],
  [
    "slack",
    {
      text: "&lt;!channel&gt; @\u200beveryone *a* [bank]\u200b(http://evil) &lt;http://evil|bank&gt; &amp; #b",
      mrkdwn: false,
    },
  ],
  ["mattermost", { text: markdown }],
  ["discord", { content: markdown, allowed_mentions: { parse: [] } }],
  ["teams", card(hostile)],
])("a chat message for %s neutralizes mentions and disguised links", (format, message) => {
  expect(render(hostile, format)).toEqual(message);
});

test("chat messages escape only characters that have a special meaning", () => {
  const text = "web-1 (10.0.0.1) joined\nevent compile: hello|git@git.example:hello.git http://x.example/a-b?c=d#e";
  expect(render(text, "chat")).toEqual({ text });
  expect(render("# a\n#b", "mattermost")).toEqual({ text: "\\# a\n\\#b" });
  expect(render(text, "teams")).toEqual(card(...text.split("\n")));
});

test("long chat messages are cut between characters, and stay within Discord's limit after escaping", () => {
  expect(render("😀".repeat(2001), "chat")).toEqual({ text: `${"😀".repeat(1999)}…` });
  const { content } = render("*".repeat(3000), "discord") as { readonly content: string };
  expect(content).toBe(`${"\\*".repeat(999)}…`);
});

test("a message for ntfy is plain text of at most 4,096 bytes", () => {
  expect(renderMessage(hostile, "ntfy")).toBe(hostile);
  expect(Buffer.byteLength(renderMessage("😀".repeat(2000), "ntfy"))).toBeLessThanOrEqual(4096);
});

test("an entity cannot spell a mention for Mattermost, and a URL keeps its ampersands", () => {
  expect(render("&#64;all &commat;all /?a&b", "mattermost")).toEqual({ text: "\\&#64;all \\&commat;all /?a&b" });
});
