import type { Form, FormField } from '@/api/types';

export const KINDS = ['text', 'long_text', 'number', 'boolean', 'date', 'choice', 'image'] as const;
export type Kind = (typeof KINDS)[number];

export const idOf = ({ env, collection }: Form): string => `${env}/${collection}`;
export const titleOf = ({ title, collection }: Form): string => title || collection;
export const labelOf = ({ label, name }: FormField): string => label || name;

/** Whether the field holds a string that people write or choose, and so can be searched. */
export const isText = ({ kind }: FormField): boolean => kind === 'text' || kind === 'long_text' || kind === 'choice';
