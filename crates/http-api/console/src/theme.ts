// Sets the theme before the first paint, to avoid a flash of the wrong theme.
const saved = localStorage.getItem("theme");
document.documentElement.dataset.theme =
  saved ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
export {};
