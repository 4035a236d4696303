import type { Context } from "hono";
import type { Access } from "./access.ts";

/** The only file that browsers get without the token. */
export const loginStyle = "/style.css";

/** Returns the login page. Its form has no `action`, so the browser keeps the URL's "#" part, which names the view. */
export function loginPage(context: Context, notice = ""): Response {
  const body = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Log in to Serf</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href=".${loginStyle}">
<main class="login">
<h1>Log in to Serf</h1>
<form class="send" method="post">
<label>Token <input type="password" name="token" autocomplete="current-password" required autofocus></label>
${notice && `<p class="problem" role="alert">${notice}</p>`}
<button class="main">Log in</button>
</form>
</main>
</html>
`;
  return context.html(body, 401, { "WWW-Authenticate": "Bearer" });
}

/** Answers the form of the login page: with a cookie, or with the form again. */
export async function logIn(context: Context, access: Access): Promise<Response> {
  const token = new URLSearchParams(await context.req.text()).get("token") ?? "";
  if (access.logIn(context, token)) return context.redirect("./", 303);
  return loginPage(context, "This is not the token. Use the one that the dashboard was started with.");
}
