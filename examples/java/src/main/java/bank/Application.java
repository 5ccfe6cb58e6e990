package bank;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Applies the migrations, and makes one deposit. */
@SpringBootApplication
public class Application {
    public static void main(String[] args) {
        try (var context = SpringApplication.run(Application.class, args)) {
            System.out.println("ada has " + context.getBean(Bank.class).deposit("ada", 10));
        }
    }
}
