var m="theme",t="(prefers-color-scheme: dark)",a=()=>matchMedia(t).matches?"dark":"light";function e(){document.documentElement.dataset.theme=localStorage.getItem(
m)??a()}function o(){e(),matchMedia(t).addEventListener("change",e)}o();
