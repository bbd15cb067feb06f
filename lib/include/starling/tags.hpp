// Encoding and decoding of member tags in Serf's format.
#pragma once

#include "wire/tags.h"
