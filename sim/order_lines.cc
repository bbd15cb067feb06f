#include "sim/order_lines.h"

#include <optional>

#include <nlohmann/json.hpp>

namespace starling::sim {

namespace {

// Reads the fields of one line. Records an error for the first field that is missing or mistyped.
class Fields {
 public:
  explicit Fields(const nlohmann::json& line) : line_(line) {}

  // Accepts null, which represents an empty payload.
  std::string text(const char* key) {
    const auto found = line_.find(key);
    if (found != line_.end() && found->is_string()) return found->get<std::string>();
    if (found == line_.end() || !found->is_null()) fail(key, "a string");
    return {};
  }
  std::uint64_t number(const char* key) {
    const auto found = line_.find(key);
    if (found != line_.end() && found->is_number_unsigned()) return found->get<std::uint64_t>();
    fail(key, "a number");
    return 0;
  }
  bool has(const char* key) const { return line_.contains(key); }
  void fail(const char* key, const char* expected) {
    if (error_.empty()) error_ = std::string("\"") + key + "\" must be " + expected;
  }
  const std::string& error() const { return error_; }

 private:
  const nlohmann::json& line_;
  std::string error_;
};

OrderedCall::Outcome outcome_of(Fields& fields) {
  const std::string text = fields.text("outcome");
  if (text == "acknowledged") return OrderedCall::Outcome::acknowledged;
  if (text == "refused") return OrderedCall::Outcome::refused;
  if (text != "unknown") fields.fail("outcome", "acknowledged, refused or unknown");
  return OrderedCall::Outcome::unknown;
}

void read_call(Fields& fields, OrderChecker& checker) {
  OrderedCall call{.member = fields.text("member"),
                   .topic = fields.text("topic"),
                   .payload = fields.text("payload"),
                   .begin_us = fields.number("begin"),
                   .end_us = fields.number("end"),
                   .outcome = outcome_of(fields)};
  if (call.outcome == OrderedCall::Outcome::acknowledged) call.id = fields.number("id");
  if (fields.error().empty()) checker.published(std::move(call));
}

void read_delivery(Fields& fields, OrderChecker& checker) {
  const OrderedDelivery delivery{.member = fields.text("member"),
                                 .topic = fields.text("topic"),
                                 .id = fields.number("id"),
                                 .sender = fields.text("sender"),
                                 .payload = fields.text("payload")};
  if (fields.error().empty()) checker.ordered(delivery);
}

void read_gap(Fields& fields, OrderChecker& checker) {
  const OrderedGap gap{.member = fields.text("member"),
                       .topic = fields.text("topic"),
                       .after = fields.number("after"),
                       .before = fields.number("before")};
  if (fields.error().empty()) checker.gap(gap);
}

}  // namespace

std::expected<void, std::string> read_order_line(std::string_view line, OrderChecker& checker) {
  const nlohmann::json read = nlohmann::json::parse(line, nullptr, false);
  if (!read.is_object()) return std::unexpected("not a JSON object");
  Fields fields(read);
  const std::string event = fields.text("event");
  const std::string order = fields.has("order") ? fields.text("order") : "";
  const bool total = order.empty() || order == "total";
  if (event == "published") {
    read_call(fields, checker);
  } else if (event == "ordered") {
    if (total) read_delivery(fields, checker);
  } else if (event == "gap") {
    if (total) read_gap(fields, checker);
  } else if (event == "lives") {
    const std::string member = fields.text("member");
    const std::uint64_t since = fields.number("since");
    if (fields.error().empty()) checker.running_since(member, since);
  } else if (event == "restarted") {
    const std::string member = fields.text("member");
    if (fields.error().empty()) checker.restarted(member);
  } else if (event != "tentative" && event != "void") {
    fields.fail("event", "an event listed in sim/order_lines.h");
  }
  if (!fields.error().empty()) return std::unexpected(fields.error());
  return {};
}

}  // namespace starling::sim
