// starling-lab. Users normally run it through starling; see agent/cli/lab_program.h.
#include <unistd.h>

#include <iostream>

#include "agent/cli/color.h"
#include "sim/lab/cli/lab_command.h"

int main(int argc, char** argv) {
  using namespace starling::agent::cli;
  const std::string_view name = argc > 1 ? argv[1] : "";
  const std::vector<Command> commands{lab_command()};
  if (name == "describe") {
    print_json(std::cout, describe_commands(commands));
    return 0;
  }
  for (const Command& command : commands) {
    if (command.name != name) continue;
    Console console{.out = std::cout, .err = std::cerr, .colored = supports_color(STDOUT_FILENO)};
    return command.run(std::vector<std::string>(argv + 2, argv + argc), console);
  }
  std::cerr << "Usage: starling-lab lab [options]\n\n"
               "Add -help after a command to list its options.\n";
  return name == "-h" || name == "-help" || name == "--help" ? 0 : 127;
}
