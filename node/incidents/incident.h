// Incident: one fault, as every display shows it; see docs/guides/incidents.md. Plain values.
#pragma once

#include "core/base/time.h"
#include "wire/fields.h"

namespace starling::incidents {

// Worst first. Messages and displays use the names.
enum class Kind : std::uint8_t {
  isolated,
  cut_off,
  zone_down,
  cell_down,
  cell_split,
  link_down,
  rack_down,
  service_down,
  not_ready,
  network_lossy,
  zone_lossy,
  link_lossy,
  cell_lossy,
  rack_lossy,
  host_down,
  host_lossy,
  disk,
  clock,
  limit,
  large_packets,
  paths,
};

struct KindInfo {
  std::string_view name;
  // A finding must last this long, so that the first signs of a larger fault are no incident.
  Duration hold;
  std::string_view summary;  // "{}" stands for the subject
  bool local = false;        // it concerns only the member that lists it
};
const KindInfo& info_of(Kind kind);
// An unknown name, as from a later version, ranks last.
Kind kind_named(std::string_view name);

struct Incident {
  static constexpr std::size_t members_max = 8, text_bytes_max = 1024;

  std::string kind, subject, summary, evidence;
  std::vector<std::string> members = {};  // the first of the affected members
  std::uint64_t affected = 0;
  std::uint64_t started_us = 0, ended_us = 0;  // cluster time since 1970; 0 while it lasts

  bool is_critical() const { return kind_named(kind) <= Kind::not_ready; }
  bool is_about_failed_hosts() const {
    return kind_named(kind) == Kind::host_down || kind_named(kind) == Kind::rack_down;
  }
  bool is_about_paths() const {
    return kind.ends_with("-lossy") || kind == "link-down" || kind == "paths";
  }
  std::string_view severity() const { return is_critical() ? "critical" : "warning"; }

  bool valid() const;

  static constexpr const char* label = "incident";
  static void fields(auto& self, auto&& field) {
    field("kind", self.kind, field::Sized{.min = 1, .max = 32});
    field("subject", self.subject, field::Sized{.max = text_bytes_max});
    field("summary", self.summary, field::Sized{.max = text_bytes_max});
    field("evidence", self.evidence, field::Sized{.max = text_bytes_max});
    field("members", self.members, field::List{.max = members_max});
    field("affected", self.affected, field::Varint{});
    field("started_us", self.started_us);
    field("ended_us", self.ended_us);
  }
};
// More than this many incidents of one kind become one, whose subject is many_subjects.
inline constexpr std::size_t subjects_max = 16;
inline constexpr std::string_view many_subjects = "*";

// Truncates the texts to their bounds.
Incident make_incident(Kind kind, std::string_view subject, std::string_view evidence);
// Sorts the worst first, adds up the incidents with one kind and subject, and applies subjects_max.
void combine(std::vector<Incident>& incidents);

struct Failure {
  std::string member, cause;
  std::uint64_t at_us = 0;  // cluster time since 1970

  static constexpr const char* label = "failure";
  static void fields(auto& self, auto&& field) {
    field("member", self.member);
    field("cause", self.cause);
    field("at_us", self.at_us);
  }
};

struct Report {
  static constexpr std::size_t history_max = 64;

  std::vector<Incident> open = {};     // worst first
  std::vector<Incident> ended = {};    // the last history_max, newest first
  std::vector<Failure> failures = {};  // likewise
  std::string incomplete = {};         // why incidents may be missing, or ""
  std::uint64_t now_us = 0;

  // Adds the entries of `other` that this report lacks.
  void merge(const Report& other);

  static constexpr const char* label = "incident_report";
  static void fields(auto& self, auto&& field) {
    field("open", self.open, field::List{.max = history_max});
    field("ended", self.ended, field::List{.max = history_max});
    field("failures", self.failures, field::List{.max = history_max});
  }
};

// Return one line of JSON, in which invalid UTF-8 is replaced.
std::string json_of(const Incident& incident);
std::string json_of(const Report& report);

}  // namespace starling::incidents
