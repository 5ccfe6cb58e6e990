// The light or dark theme. It follows the system's setting, unless the user has selected the other theme.

const STORAGE_KEY = "theme";
const DARK_QUERY = "(prefers-color-scheme: dark)";

const readSystemTheme = (): string => (matchMedia(DARK_QUERY).matches ? "dark" : "light");

function applyTheme(): void {
  document.documentElement.dataset.theme = localStorage.getItem(STORAGE_KEY) ?? readSystemTheme();
}

/** Sets the theme now, and whenever the system's setting changes. */
export function followSystemTheme(): void {
  applyTheme();
  matchMedia(DARK_QUERY).addEventListener("change", applyTheme);
}

/** Switches to the other theme. Switching back to the system's theme makes the console follow the system again. */
export function toggleTheme(): void {
  const theme = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
  if (theme === readSystemTheme()) localStorage.removeItem(STORAGE_KEY);
  else localStorage.setItem(STORAGE_KEY, theme);
  applyTheme();
}
