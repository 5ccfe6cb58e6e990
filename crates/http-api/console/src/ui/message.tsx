// Displays a message of the server, which encloses commands and other code in backticks.

import { copyToClipboard } from "./copy";

/** Returns the URL of a page of the documentation, if `scripts/set-public-names` has named the repository. */
function toDocumentationUrl(path: string): string | undefined {
  const repository = document.querySelector<HTMLMetaElement>("meta[name=repository]")?.content;
  return repository && `${repository}/blob/main/${path}`;
}

/** Shows the code in `text` as code, with a button that copies Quorlite's commands, and links to the documentation. */
export function Message({ text }: { text: string }) {
  // The captured code and paths are at the odd positions.
  return text.split(/(`[^`]+`|\bdocs\/[\w/-]+\.md(?:#[\w-]+)?)/).map((part, position) => {
    if (position % 2 === 0) return part;
    if (part.startsWith("`")) return <Code code={part.slice(1, -1)} />;
    const url = toDocumentationUrl(part);
    return url ? (
      <a href={url} target="_blank" rel="noopener">
        {part}
      </a>
    ) : (
      part
    );
  });
}

function Code({ code }: { code: string }) {
  return (
    <>
      <code class="inline">{code}</code>
      {/^quorlited? /.test(code) && (
        <button class="copy" aria-label={`Copy ${code}`} onClick={() => copyToClipboard(code)}>
          Copy
        </button>
      )}
    </>
  );
}
