// Checks answers that list orders. Parsing them all would take as much CPU time as serving them, on the same cores.
'use strict';

const { isDeepStrictEqual } = require('node:util');

const PARSED_ONE_IN = 100;

/** @type {(name: string, value: any) => any} Reads Extended JSON. Dates become text, as they do in a function's result. */
function revive(_name, value) {
  if (value?.$date !== undefined) return new Date(value.$date).toJSON();
  const number = value?.$numberInt ?? value?.$numberLong ?? value?.$numberDouble;
  return number === undefined ? value : Number(number);
}

/**
 * A function answers with a list, and `/web` with `data.list`. A node sends each document of the latter as a text.
 * @param {string} text
 * @returns {unknown[] | undefined}
 */
function documentsOf(text) {
  try {
    const answer = JSON.parse(text);
    return (answer.data?.list ?? answer).map((/** @type {unknown} */ one) => (typeof one === 'string' ? JSON.parse(one, revive) : one));
  } catch {
    return undefined;
  }
}

/**
 * Returns a check of whether a body has exactly the orders at some positions, in that order. It compares the ids in every answer, and
 * all fields in the first and then in one of `PARSED_ONE_IN`.
 * @param {(position: number) => string} idAt
 * @param {(position: number) => object} orderAt
 * @returns {(body: Buffer, positions: number[]) => boolean}
 */
function listCheck(idAt, orderAt) {
  let answers = 0;
  return (body, positions) => {
    if (answers++ % PARSED_ONE_IN === 0) return isDeepStrictEqual(documentsOf(body.toString()), JSON.parse(JSON.stringify(positions.map(orderAt))));
    const text = body.toString('latin1');
    let at = 0;
    return positions.every((position) => (at = text.indexOf(idAt(position), at)) >= 0) && text.split('"_id').length === positions.length + 1;
  };
}

module.exports = { PARSED_ONE_IN, listCheck };
