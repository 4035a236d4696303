/** The login of browsers: by a form, or by a link that has the token. */

import type { Context } from "hono";
import { html } from "hono/html";
import type { Access } from "./access.ts";

/** The only file of the page that browsers get without the token. */
export const loginStyle = "/style.css";

/**
 * Sends the token of a login link with the form. The token is the link's "#" part, which browsers never send, so it
 * reaches no log of a proxy. The script removes it from the address bar first.
 */
export const loginScript = {
  path: "/login.js",
  type: "text/javascript",
  body: `function logIn() {
  const [, token] = /^#token=(.+)/.exec(location.hash) ?? [];
  if (token === undefined) return;
  history.replaceState(null, "", location.pathname);
  document.forms[0].token.value = decodeURIComponent(token);
  document.forms[0].submit();
}
addEventListener("hashchange", logIn);
logIn();
`,
};

/** Returns the link that logs a browser in to the dashboard at `url`. */
export function loginLink(url: string, token: string): string {
  return `${url.replace(/\/$/, "")}/login#token=${encodeURI(token)}`;
}

/** Returns the login page. Its form has no `action`, so the browser keeps the URL's "#" part, which names the view. */
export function loginPage(context: Context, { loginCommand }: Access, notice = ""): Response {
  const body = html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Log in to Serf</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href=".${loginStyle}">
<script defer src=".${loginScript.path}"></script>
<main class="login">
<h1>Log in to Serf</h1>
<p>For a link that logs you in, run <code>${loginCommand}</code> on the dashboard's machine. Or enter the token:</p>
<form class="send" method="post">
<label>Token <input type="password" name="token" autocomplete="current-password" required autofocus></label>
${notice && html`<p class="problem" role="alert">${notice}</p>`}
<button class="main">Log in</button>
</form>
</main>
</html>
`;
  return context.html(String(body), 401, { "WWW-Authenticate": "Bearer" });
}

/** Answers the form of the login page: with a cookie, or with the form again. */
export async function logIn(context: Context, access: Access): Promise<Response> {
  const token = new URLSearchParams(await context.req.text()).get("token") ?? "";
  if (access.logIn(context, token)) return context.redirect("./", 303);
  return loginPage(context, access, "This is not the token of this dashboard.");
}
