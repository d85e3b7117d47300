// Turns the tokens of `marked` into nodes. Nothing becomes HTML, and an image becomes a link, so nothing is loaded.

import { Marked, type MarkedToken, type Token, type Tokens } from "marked";
import type { ComponentChildren } from "preact";
import { ExternalLink } from "../../components/ExternalLink";

const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', nbsp: " " };
// The text of HTML is often indented, so only fences mark code.
const parser = new Marked({ tokenizer: { code: () => undefined } });

export function renderMarkdown(text: string): ComponentChildren {
  return renderTokens(parser.lexer(text));
}

function renderTokens(tokens: Token[]): ComponentChildren {
  return (tokens as MarkedToken[]).map(renderToken);
}

function renderToken(token: MarkedToken): ComponentChildren {
  switch (token.type) {
    case "paragraph":
      return <p>{renderTokens(token.tokens)}</p>;
    // Headings of the page belong to its rows and panels.
    case "heading":
    case "strong":
      return <strong>{renderTokens(token.tokens)}</strong>;
    case "em":
      return <em>{renderTokens(token.tokens)}</em>;
    case "del":
      return <del>{renderTokens(token.tokens)}</del>;
    case "blockquote":
      return <blockquote>{renderTokens(token.tokens)}</blockquote>;
    case "code":
      return <pre class="code-block">{token.text}</pre>;
    case "codespan":
      return <code>{token.text}</code>;
    case "link":
    case "image": {
      const href = decodeEntities(token.href);
      // An image in a link, such as a badge, must not become a link in a link.
      const label = token.tokens.flatMap((part) => (part.type === "image" ? part.tokens! : [part]));
      return <ExternalLink href={href}>{token.text ? renderTokens(label) : href}</ExternalLink>;
    }
    case "list": {
      const items = token.items.map((item) => <li>{renderTokens(item.tokens)}</li>);
      return token.ordered ? <ol start={Number(token.start)}>{items}</ol> : <ul>{items}</ul>;
    }
    case "table":
      return (
        <table>
          <thead>{renderRow(token.header, "th")}</thead>
          <tbody>{token.rows.map((row) => renderRow(row, "td"))}</tbody>
        </table>
      );
    case "hr":
      return <hr />;
    case "br":
      return <br />;
    case "checkbox":
      return token.checked ? "☑ " : "☐ ";
    case "escape":
      return token.text;
    case "text":
      return token.tokens ? renderTokens(token.tokens) : decodeEntities(token.text);
    default:
      return null;
  }
}

function renderRow(cells: Tokens.TableCell[], Cell: "th" | "td") {
  return (
    <tr>
      {cells.map(({ align, tokens }) => (
        <Cell style={{ textAlign: align }}>{renderTokens(tokens)}</Cell>
      ))}
    </tr>
  );
}

function decodeEntities(text: string): string {
  return text.replace(/&(amp|lt|gt|quot|nbsp);/g, (_, name) => ENTITIES[name]);
}
