// Sets the theme before the first paint, to avoid a flash of the wrong theme.

import { followSystemTheme } from "./ui/theme";

followSystemTheme();
