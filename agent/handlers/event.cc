#include "agent/handlers/event.h"

#include <algorithm>
#include <utility>

#include "agent/base/dns/addresses.h"
#include "io/clock.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

namespace {

std::string tag_or_empty(const Tags& tags, const std::string& key) {
  const auto at = tags.find(key);
  return at == tags.end() ? "" : at->second;
}

// Returns SERF_TAG_ plus the key in upper case, with characters outside [A-Z0-9_] replaced by '_'.
std::string tag_variable(std::string_view key) {
  std::string variable = "SERF_TAG_";
  const std::string upper = to_upper(key);
  for (std::string_view rest = upper; !rest.empty();) {
    const Character character = first_character(rest);
    rest.remove_prefix(character.bytes.size());
    const char32_t code = character.code;
    const bool keeps = character.valid && ((code >= U'A' && code <= U'Z') ||
                                           (code >= U'0' && code <= U'9') || code == U'_');
    variable += keeps ? static_cast<char>(code) : '_';
  }
  return variable;
}

// Replaces each NUL with 0x1a, as the library does. A NUL ends an environment variable, and a shell
// removes it from its input, so a handler would mistake the text for another name.
void replace_nul(std::string& text) {
  std::ranges::replace(text, '\0', '\x1a');
}

// Escapes tabs and newlines, which delimit fields and lines.
void append_field(std::string& line, std::string_view text) {
  for (const char character : text) {
    if (character == '\t') {
      line += "\\t";
    } else if (character == '\n') {
      line += "\\n";
    } else {
      line += character;
    }
  }
}

void append_member(std::string& input, const MemberInfo& member) {
  append_field(input, member.name);
  input += '\t';
  input += format_address(member.address);
  input += '\t';
  append_field(input, tag_or_empty(member.tags, "role"));
  input += '\t';
  bool first = true;
  for (const auto& [key, value] : member.tags) {
    if (!std::exchange(first, false)) input += ',';
    append_field(input, key);
    input += '=';
    append_field(input, value);
  }
  input += '\n';
}

HandlerEvent::Kind handler_kind_of(order::Delivery::Kind kind) {
  switch (kind) {
    case order::Delivery::Kind::event:
      return HandlerEvent::Kind::user;
    case order::Delivery::Kind::gap:
      return HandlerEvent::Kind::gap;
    case order::Delivery::Kind::tentative:
      return HandlerEvent::Kind::tentative;
    case order::Delivery::Kind::voided:
      return HandlerEvent::Kind::voided;
    case order::Delivery::Kind::progress:
      return HandlerEvent::Kind::progress;
  }
  std::unreachable();
}

// Consecutive events have texts of the same sizes, and assigning is slower than overwriting.
void update_text(std::string& text, std::string_view value) {
  text.size() == value.size() ? void(value.copy(text.data(), value.size())) : void(text = value);
}

}  // namespace

order::Now order_now() {
  const auto wall = std::chrono::system_clock::now().time_since_epoch();
  return {.at = io::MonotonicClock::now(),
          .wall_us = static_cast<std::uint64_t>(wall / std::chrono::microseconds(1))};
}

[[gnu::flatten]] void assign(const order::Delivery& delivery, const order::Consumer* consumer,
                             HandlerEvent& out) {
  out.kind = handler_kind_of(delivery.kind);
  update_text(out.name, delivery.name);
  out.time = delivery.time;
  update_text(out.payload, as_text(delivery.payload));
  update_text(out.signer, delivery.signer);
  out.missed = 0;
  EventPosition& position = out.position ? *out.position : out.position.emplace();
  update_text(position.topic, delivery.topic);
  update_text(position.order, to_text(delivery.order));
  update_text(position.sender, delivery.sender);
  for (std::string* text : {&position.id, &position.after, &position.cursor}) text->clear();
  const bool gap = out.kind == HandlerEvent::Kind::gap;
  if (gap ? delivery.sequenced() : out.kind != HandlerEvent::Kind::progress) {
    order::append_id(delivery, position.id);
    if (gap) order::append_id(delivery.group, delivery.after, position.after);
  }
  if (consumer != nullptr && (position.id.empty() || !consumer->cursor_is_id())) {
    consumer->append_cursor(position.cursor);
  }
  position.timestamp = delivery.timestamp;
  position.tentative_id = delivery.tentative_id;
  position.missed = delivery.missed;
  position.late = delivery.late;
  position.already_delivered = delivery.already_delivered;
  position.verified = delivery.sequenced() && !gap;
}

std::string_view HandlerEvent::kind_text() const {
  switch (kind) {
    case Kind::member:
      return to_text(change);
    case Kind::user:
      return "user";
    case Kind::query:
      return "query";
    case Kind::gap:
      return "gap";
    case Kind::incident:
      return "incident";
    case Kind::tentative:
      return "tentative";
    case Kind::voided:
      return "void";
    case Kind::progress:
      return "progress";
  }
  std::unreachable();
}

std::vector<std::string> handler_environment(const HandlerEvent& event, const HandlerSelf& self) {
  std::vector<std::string> variables;
  variables.push_back("SERF_EVENT=" + std::string(event.kind_text()));
  variables.push_back("SERF_SELF_NAME=" + self.name);
  variables.push_back("SERF_SELF_ROLE=" + tag_or_empty(self.tags, "role"));
  for (const auto& [key, value] : self.tags) variables.push_back(tag_variable(key) + "=" + value);
  const std::string time = std::to_string(to_number(event.time));
  if (event.kind == HandlerEvent::Kind::user || event.is_optimistic()) {
    variables.push_back("SERF_USER_EVENT=" + event.name);
    variables.push_back("SERF_USER_LTIME=" + time);
  } else if (event.kind == HandlerEvent::Kind::query) {
    variables.push_back("SERF_QUERY_NAME=" + event.name);
    variables.push_back("SERF_QUERY_LTIME=" + time);
  } else if (event.kind == HandlerEvent::Kind::incident) {
    variables.push_back("STARLING_INCIDENT=" + event.name);
    variables.push_back("STARLING_SUBJECT=" + event.subject);
    variables.emplace_back(event.ended ? "STARLING_STATE=ended" : "STARLING_STATE=started");
  }
  if (!event.signer.empty()) variables.push_back("STARLING_SIGNER=" + event.signer);
  if (event.missed > 0) {
    variables.push_back("STARLING_SENDER=" + event.name);
    variables.push_back("STARLING_MISSED=" + std::to_string(event.missed));
    variables.push_back("STARLING_MISSED_TYPE=" + std::string(event.missed_kind_text()));
    variables.push_back("STARLING_HANDLER=" + event.missed_by);
  }
  if (event.position) {
    variables.push_back("STARLING_TOPIC=" + event.position->topic);
    variables.push_back("STARLING_ORDER=" + event.position->order);
    variables.push_back("STARLING_SENDER=" + event.position->sender);
    variables.push_back("STARLING_ID=" + event.position->id);
    if (event.position->late) variables.push_back("STARLING_LATE=1");
    if (event.position->tentative_id != 0) {
      const std::string id = std::to_string(event.position->tentative_id);
      variables.push_back("STARLING_TENTATIVE_ID=" + id);
    }
    if (event.kind == HandlerEvent::Kind::gap) {
      variables.push_back("STARLING_AFTER=" + event.position->after);
      variables.push_back("STARLING_MISSED=" + std::to_string(event.position->missed));
    } else {
      variables.push_back("STARLING_TIMESTAMP=" + std::to_string(event.position->timestamp));
    }
  }
  for (std::string& variable : variables) replace_nul(variable);
  return variables;
}

std::string handler_input(const HandlerEvent& event) {
  std::string input;
  if (event.kind == HandlerEvent::Kind::member) {
    for (const MemberInfo& member : event.members) append_member(input, member);
    replace_nul(input);
    return input;
  }
  input = event.payload;
  if (!input.empty() && input.back() != '\n') input += '\n';
  return input;
}

}  // namespace starling::agent
