// Logs in to the console at a URL, with certificate verification, and runs a write. It is started by
// `tests/api/test_console.py`.
import { chromium } from "playwright-core";
import { logIn } from "./steps.js";

const [url, username, password, sql] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--no-sandbox"],
});
try {
  const page = await browser.newPage();
  await page.goto(url);
  await logIn(page, { Username: username, Password: password });
  await page.getByRole("heading", { name: "is the only voter" }).waitFor();
  await page.getByRole("banner").getByText(username).waitFor();
  await page.getByRole("link", { name: "Query", exact: true }).click();
  await page.getByRole("textbox", { name: "SQL" }).click();
  await page.keyboard.insertText(sql);
  await page.keyboard.press("Control+Enter");
  await page.getByText("1 row changed at log index").waitFor();
} finally {
  await browser.close();
}
