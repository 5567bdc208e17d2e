#ifndef TESTS_UNIT_SETTINGS_PAGES_H
#define TESTS_UNIT_SETTINGS_PAGES_H

#include <stdio.h>

void settings_print_example(FILE *out); /* conf/bulkhead.conf */
void settings_print_man(FILE *out);     /* docs/man/bulkhead.conf.5.in */

#endif
