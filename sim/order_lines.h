// Parses the history of real agents, one JSON object per line, for the order checker:
//
//   {"event":"published","member":"a","topic":"web","payload":"1","begin":100,"end":250,
//    "outcome":"acknowledged","id":7}             or refused, or unknown: without id
//   {"event":"lives","member":"a","since":90}     OrderChecker::running_since
//   {"event":"restarted","member":"a"}            OrderChecker::restarted
//
// Times are microseconds on a shared clock. All other lines are output of `starling follow
// -format=json`, with an added "member" field that names the receiver. Tentative and void events,
// and events that are not in total order, are ignored.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "sim/order_checker.h"

namespace starling::sim {

// Passes one line to `checker`, or returns an error message if the line is invalid.
std::expected<void, std::string> read_order_line(std::string_view line, OrderChecker& checker);

}  // namespace starling::sim
