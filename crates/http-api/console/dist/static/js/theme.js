var e=localStorage.getItem("theme");document.documentElement.dataset.theme=e??(matchMedia("(prefers-color-scheme: dark)").matches?"dark":"light");
