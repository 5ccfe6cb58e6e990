// Shows the name of a table, a column or an index.

/** Lets a long name wrap after its underscores, which browsers do not treat as the end of a word. */
export function Identifier({ name }: { name: string }) {
  return <>{name.split(/(?<=_)(?!_)/).flatMap((word, i) => (i === 0 ? word : [<wbr />, word]))}</>;
}
