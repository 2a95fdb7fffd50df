'use strict';
/*
 * Finds the classes of the official SDKs, which export few of them, by a member that their constructors assign. Unlike a file name,
 * that also finds a copy in a minified bundle.
 */

/**
 * @typedef {object} SdkClass
 * @property {string[]} methods Those that the class defines itself, which tell it from another library's class with the same member.
 * @property {(prototype: any) => void} adapt Called once for each copy of the class.
 */

/** @param {any} value @returns {boolean} Whether this is a command, a pattern, a date or a shape of the SDK, and not data that imitates one. */
function isOfSdk(value) {
  const type = value?._internalType !== undefined && Object.getPrototypeOf(value)?.constructor;
  return typeof type === 'function' && type !== Object;
}

/** @param {object} instance @param {string[]} methods @returns {object | null} The prototype that defines all the methods. */
function definerOf(instance, methods) {
  const prototype = Object.getPrototypeOf(instance);
  return prototype === null || methods.every((name) => Object.hasOwn(prototype, name)) ? prototype : definerOf(prototype, methods);
}

/**
 * Adapts each of these classes when its first object is assigned `member`.
 * @param {string} member
 * @param {SdkClass[]} classes
 */
function onFirstObject(member, classes) {
  Object.defineProperty(Object.prototype, member, {
    configurable: true,
    get: () => undefined,
    set(value) {
      if (Object(this) !== this) return;
      Reflect.defineProperty(this, member, { value, writable: true, enumerable: true, configurable: true });
      for (const { methods, adapt } of classes) {
        const prototype = definerOf(this, methods);
        // An adapted class has the member itself, so its later objects do not come here.
        if (prototype !== null && Reflect.defineProperty(prototype, member, { writable: true, configurable: true })) adapt(prototype);
      }
    },
  });
}

/**
 * Replaces those of these methods that the class has.
 * @param {any} prototype
 * @param {string[]} names
 * @param {(self: any, proceed: (...values: unknown[]) => any, values: any[], name: string) => unknown} around
 */
function wrapMethods(prototype, names, around) {
  for (const name of names.filter((one) => typeof prototype[one] === 'function')) {
    const original = prototype[name];
    /** @param {unknown[]} values */
    prototype[name] = function adapted(...values) {
      return around(this, (...changed) => Reflect.apply(original, this, changed), values, name);
    };
  }
}

module.exports = { isOfSdk, onFirstObject, wrapMethods };
