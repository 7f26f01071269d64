import { start } from '@verdict/server/start'

// Without top-level await: the program is packed as CommonJS, which has none.
void start()
