// Gives the library's export a name, because the bundle can load only named exports on first use.

export { default as stringWidth } from 'string-width';
