// Steps that several browser tests share.

export const cell = (page, line, column) => page.locator(`[data-cell="${line},${column}"]`);

export const goTo = (page, name) => page.getByRole("link", { name, exact: true }).click();

/** Replaces the editor's content. */
export async function write(page, text) {
  await page.getByRole("textbox", { name: "SQL" }).click();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(text);
}

/** Replaces the editor's content, and runs all of it. */
export async function runScript(page, text) {
  await write(page, text);
  await page.keyboard.press("Control+Shift+Enter");
}

/** Replaces the value of a cell on the Data page. */
export async function type(page, line, column, text) {
  await cell(page, line, column).dblclick();
  await page.getByLabel("New value").fill(text);
  await page.keyboard.press("Enter");
}

/** Fills in the login form. `fields` are the values by label. */
export async function logIn(page, fields) {
  const form = page.locator("form.login");
  for (const [label, value] of Object.entries(fields)) await form.getByLabel(label).fill(value);
  await form.getByRole("button", { name: "Log in" }).click();
}

/** Lets the next matching request reach the node, but drops its response. */
export function dropResponse(page, pattern) {
  page.mayFail = true;
  return page.route(pattern, (route) => route.fetch().then(() => route.abort()), { times: 1 });
}

/** Holds back the next matching request. Returns a function that releases it. */
export async function holdRequest(page, pattern) {
  const { promise, resolve } = Promise.withResolvers();
  await page.route(pattern, (route) => promise.then(() => route.continue()), { times: 1 });
  return resolve;
}

/** Clicks `target`, and returns the download that it starts. */
export async function download(page, target) {
  const started = page.waitForEvent("download");
  await target.click();
  return started;
}
