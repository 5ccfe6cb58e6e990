// Packs the rows of a sheet into an Office Open XML workbook (ECMA-376). This is a separate bundle.

import { strToU8, zipSync } from "fflate";

const SCHEMAS = "http://schemas.openxmlformats.org";
const MAIN_NAMESPACE = `xmlns="${SCHEMAS}/spreadsheetml/2006/main"`;
const RELATIONSHIPS = `${SCHEMAS}/officeDocument/2006/relationships`;
const CONTENT_TYPE = "application/vnd.openxmlformats-officedocument.spreadsheetml";

const relate = (type: string, target: string): string =>
  `<Relationships xmlns="${SCHEMAS}/package/2006/relationships"><Relationship Id="r1" Type="${RELATIONSHIPS}/${type}" Target="${target}"/></Relationships>`;

const FIXED_PARTS = {
  "[Content_Types].xml": `<Types xmlns="${SCHEMAS}/package/2006/content-types">
    <Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
    <Override PartName="/xl/workbook.xml" ContentType="${CONTENT_TYPE}.sheet.main+xml"/>
    <Override PartName="/xl/sheet.xml" ContentType="${CONTENT_TYPE}.worksheet+xml"/></Types>`,
  "_rels/.rels": relate("officeDocument", "xl/workbook.xml"),
  "xl/_rels/workbook.xml.rels": relate("worksheet", "sheet.xml"),
  "xl/workbook.xml": `<workbook ${MAIN_NAMESPACE} xmlns:r="${RELATIONSHIPS}"><sheets><sheet name="Result" sheetId="1" r:id="r1"/></sheets></workbook>`,
};

/** Returns the file that contains the formatted `rows`. */
export async function packWorkbook(rows: string[]): Promise<Uint8Array<ArrayBuffer>> {
  const sheet = new Blob([`<worksheet ${MAIN_NAMESPACE}><sheetData>`, ...rows, "</sheetData></worksheet>"]);
  const parts = Object.fromEntries(Object.entries(FIXED_PARTS).map(([name, xml]) => [name, strToU8(xml)]));
  return zipSync({ ...parts, "xl/sheet.xml": new Uint8Array(await sheet.arrayBuffer()) }, { level: 1 });
}
