// An SMTP server that keeps the mails that it gets.

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { afterAll } from "vitest";

/** Call it at the top of a test file. Each mail is its headers and its decoded text. */
export async function startMailServer() {
  const mails: string[] = [];
  const server = createServer((socket) => void receiveMails(socket, mails).catch(() => socket.destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  afterAll(() => void server.close());
  return { smarthost: `127.0.0.1:${(server.address() as AddressInfo).port}`, mails };
}

async function receiveMails(socket: Socket, mails: string[]) {
  let content: string | null = null;
  socket.write("220 ready\r\n");
  for await (const line of createInterface({ input: socket, crlfDelay: Infinity })) {
    if (content !== null && line !== ".") {
      content += `${line.replace(/^\./, "")}\n`;
      continue;
    }
    if (content !== null) mails.push(decodeMail(content));
    content = line === "DATA" ? "" : null;
    socket.write(line === "DATA" ? "354 go on\r\n" : "250 ok\r\n");
  }
}

function decodeMail(mail: string): string {
  const headers = mail.slice(0, mail.indexOf("\n\n"));
  if (!headers.includes("quoted-printable")) return mail;
  const joined = mail.slice(headers.length).replaceAll("=\n", "");
  return headers + decodeURIComponent(joined.replaceAll("%", "%25").replaceAll("=", "%"));
}
